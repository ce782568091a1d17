package transport

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/base/ratelog"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/protocol/stamp"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// Config identifies this member and its peers. ID and Listen are required.
type Config struct {
	ID        raft.NodeID
	ClusterID uint64
	// Bind, if it is set and ClusterID is zero, makes this member adopt the cluster of the first peer that dials it by
	// its ID and passes the TLS checks. It runs before that peer is accepted, one call at a time, until it succeeds.
	Bind func(cluster uint64, peer raft.NodeID) error
	// Network is how members listen and dial; TCP by default.
	Network Network
	// TLS secures the connections with other members. Without it they use plaintext.
	TLS *TLS
	// PreviousIDs lists the previous cluster IDs: clusters that this member belonged to before it was forced into a new
	// one. Their members are rejected like those of any other cluster, with a reason that explains what happened.
	PreviousIDs []uint64
	// Incarnation identifies this member's data directory. Peers receive it, and may reject this member if they know
	// another.
	Incarnation uint64
	// Listen is the address to accept peers' connections on, as host:port. Port 0 picks a free port.
	Listen string
	// Advertise is where others reach this member, as host:port of at most 255 bytes. Every member that this one
	// dials receives it, so that a member that does not know this one can respond.
	//
	// It defaults to this member's own address in Peers, or else to the listen address. If that is a wildcard, it is
	// empty, and members that do not know this one cannot respond to it.
	Advertise string
	// Peers are the addresses of the members, as host:port. This member's own may be among them.
	Peers map[raft.NodeID]string
	// ListenAlso are further addresses to accept peers' connections on.
	ListenAlso []string
	// KnownAddresses are alternative addresses of members, besides the one that SetPeer names, which is dialed first. A
	// member that restarts at a different address is found there, or announces its new address in its hello.
	KnownAddresses map[raft.NodeID][]string
	// Seek is an optional peer discovery callback. It returns addresses at which members may be found, without their
	// IDs. It is called repeatedly while a peer is unreachable or this member has no peers, and must honor ctx.
	Seek func(ctx context.Context) []string
	// Admit, if it is set, decides whether to accept peer with the data directory that incarnation identifies. It is
	// called for every connection with a member of the same cluster, in either direction.
	//
	// An error rejects the connection. The verdict is UnknownSender if it wraps ErrUnknownSender, and
	// WrongIncarnation otherwise. Its text is logged, and sent to the other side if it dialed, so it should
	// say what to do.
	//
	// Admit is called concurrently, may be called more than once per connection, and must not call the transport. See
	// Recheck.
	Admit func(peer raft.NodeID, incarnation uint64) error
	// Vet, if it is set, is called before this member sends a hello to a peer, and before it accepts a peer's hello. It
	// can query the peer. An error prevents the connection. It is called concurrently.
	Vet func(Meeting) error
	// MeetCluster, if it is set, is called with the cluster ID of a server that has rejected this member at a peer's
	// address, because it belongs to another cluster. It is called from several goroutines.
	MeetCluster func(id uint64)
	// Misdirected, if it is set, is called for a rejected hello to another member or cluster.
	Misdirected func(Meeting)
	// CheckRelease, if it is set, returns the result of peerquery.Release.Check for the member that is expected at an
	// address.
	CheckRelease func(_ context.Context, cluster uint64, member raft.NodeID, address string) error
	// Keys is nil unless this is a server's transport.
	Keys peerkey.Policy
	// Serve, if it is set, responds to queries: see peerquery.Serve. It is called concurrently.
	Serve func(form string) (_ wire.HelloReply, responds bool)
	// Track, if it is set, is called with each packet that is queued for a peer. If it returns a function, that is
	// called when the connection starts to write the packet. Neither may block, call the transport, or retain any part
	// of the packet.
	Track func(to raft.NodeID, p wire.Packet) (sending func())
	// RoundTrip, if it is set, is called about once a second for each peer. It receives how long the peer took to
	// respond to a ping that was sent after everything that was queued for it. It must not block or call the
	// transport.
	RoundTrip func(peer raft.NodeID, took time.Duration)
	// Logger receives messages for operators; slog.Default by default.
	Logger *slog.Logger

	// OutboxBytesMax bounds the encoded packets queued for one peer; 64 MiB by default. It should hold everything that
	// can be in flight to one peer: the unacknowledged entries of all groups, and on a follower its forwarded
	// proposals. Snapshot chunks have a separate queue of 8 MiB per peer.
	OutboxBytesMax int
	// FrameBytesMax bounds the size of one packet plus four bytes, in both directions; 64 MiB by default. It must
	// exceed the largest command. Members may have different values during a change: the smaller one applies.
	FrameBytesMax int
	// RTT is the longest round trip to a peer for which the deadlines allow. Zero suits a LAN.
	RTT rtt.Estimate
	// HandshakeTimeout bounds the opening of a connection, by either side. By default it follows RTT, from 2 s.
	HandshakeTimeout time.Duration
	// IdleTimeout is how long a connection may be silent before it counts as broken. By default it follows RTT,
	// from 5 s. Keepalives arrive about every half second, so it should be at least 1 s. It is also how long an unused
	// snapshot connection stays open.
	IdleTimeout time.Duration
}

// Handler receives packets and connection events from peers. That includes members that have connected but are not in
// the configuration.
type Handler interface {
	// Receive delivers packets from a peer, in the order in which they were sent. The handler owns the slice, the
	// packets and the bytes that they alias. A batch has one class: it holds only InstallSnapshots, or none. Calls for
	// one peer and class are sequential; calls for different peers or classes may be concurrent.
	//
	// It may block, which applies backpressure only to that peer's connection of that class. The peer treats a
	// connection that is stuck for its IdleTimeout as broken. Receive must return promptly once Close has been called.
	Receive(from raft.NodeID, batch []wire.Packet)
	// Unreachable reports that the main connection to peer has broken or could not be established, and that the packets
	// in flight are lost. It is called once per failure, so repeatedly while a peer is down. It must not block. Lost
	// snapshot chunks are not reported: their sender notices the missing responses.
	Unreachable(peer raft.NodeID)
	// Rejected reports that peer rejected our main connection. The verdict and the reason from its response are
	// untrusted input. It is called once per rejection, before Unreachable, so repeatedly while the cause lasts. It
	// must not block.
	Rejected(peer raft.NodeID, verdict wire.Verdict, reason string)
	// Stamps is called once, by Listen. It returns nil unless the handler is a host.
	Stamps() stamp.Tracker
}

// ErrClosed is returned by calls after Close.
var ErrClosed = errors.New("transport: closed")

// Transport is one member's connections to its peers. It is safe for concurrent use.
type Transport struct {
	config    Config
	boot      uint64 // random boot ID, from which peers detect a restart
	started   time.Time
	handler   Handler
	tracker   stamp.Tracker // the handler's; nil if it has none
	log       *ratelog.Dedup
	rejectLog *ratelog.Dedup // separate: unidentified clients can cause any number
	net       network
	listeners []net.Listener  // the first is for Config.Listen
	ctx       context.Context // ends when Close starts
	cancel    context.CancelFunc
	running   sync.WaitGroup // counts all goroutines

	binding chan struct{} // a semaphore, held during Config.Bind
	cluster atomic.Uint64 // Config.ClusterID, or what Config.Bind has accepted

	// peers holds the members that can be sent to, including guests. The map is copy-on-write, so that Send needs no
	// shared lock.
	peers          atomic.Pointer[map[raft.NodeID]*peer]
	droppedUnknown atomic.Uint64
	rejected       atomic.Uint64
	queues         acceptQueues                             // for peer streams
	get            atomic.Pointer[func(path string) []byte] // see HandleGet
	keyHandler     atomic.Pointer[KeyHandler]

	mu           sync.Mutex
	closed       bool
	unidentified []*unidentifiedConn           // accepted, handshake not finished; oldest first
	leaving      map[raft.NodeID]*peer         // removed, but still draining
	receiving    map[raft.NodeID]*receiveLocks // for each ID with a peer or an inbound connection
}

const (
	outboxBytesMaxDefault = 64 << 20
	frameBytesMaxDefault  = 64 << 20

	// pingInterval is how long a dialer waits for a keepalive before it sends a ping. A short IdleTimeout reduces it.
	pingInterval = 500 * time.Millisecond
	// idleChecks is the number of intervals into which IdleTimeout is split. A process that was suspended finds all its
	// deadlines expired when it resumes; it must read what has arrived meanwhile before it times out its peers.
	idleChecks = 4
	// roundTripInterval is how often a responsive peer is pinged for Config.RoundTrip.
	roundTripInterval = time.Second
	// pongInterval is the minimum interval between an acceptor's keepalives, except for responses to pings.
	pongInterval = 300 * time.Millisecond

	backoffMin = 20 * time.Millisecond
	backoffMax = time.Second
	// redialInterval is how often a local address without a listener is dialed during the backoff. A server that has
	// lost its data directory listens there for only 100 ms before it bootstraps a second cluster (ADR 49).
	redialInterval = 40 * time.Millisecond

	// flushTimeout bounds the time spent writing queued packets to a removed peer.
	flushTimeout = time.Second

	// unidentifiedMax bounds connections that have not identified themselves. A new one evicts an older one: see
	// trackUnidentified.
	unidentifiedMax = 64
)

// withDefaults returns c with its zero fields filled in, or an error that names the field that is wrong.
func (c Config) withDefaults() (Config, error) {
	if c.ID == 0 {
		return c, errors.New("transport: Config.ID is zero; IDs start at 1")
	}
	if c.Listen == "" {
		return c, errors.New("transport: Config.Listen is empty; give host:port")
	}
	defaultTo(&c.OutboxBytesMax, outboxBytesMaxDefault)
	defaultTo(&c.FrameBytesMax, frameBytesMaxDefault)
	defaultTo(&c.HandshakeTimeout, c.RTT.Timeout(handshakeTimeoutMin, rtt.Handshake))
	defaultTo(&c.IdleTimeout, c.RTT.Timeout(idleTimeoutMin, 2*rtt.Step))
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.OutboxBytesMax < 0 {
		return c, fmt.Errorf("transport: Config.OutboxBytesMax is %d; it cannot be negative", c.OutboxBytesMax)
	}
	if c.FrameBytesMax < 0 || int64(c.FrameBytesMax) > math.MaxInt32 {
		return c, fmt.Errorf("transport: Config.FrameBytesMax is %d; it must be between 0 and %d",
			c.FrameBytesMax, math.MaxInt32)
	}
	if c.HandshakeTimeout < 0 || c.IdleTimeout < 0 {
		return c, fmt.Errorf("transport: Config.HandshakeTimeout is %v, IdleTimeout %v; neither can be negative",
			c.HandshakeTimeout, c.IdleTimeout)
	}
	if err := CheckAdvertise(c.Advertise); c.Advertise != "" && err != nil {
		return c, fmt.Errorf("transport: Config.Advertise is not a valid peer address: %w", err)
	}
	if err := c.TLS.Check(); err != nil {
		return c, fmt.Errorf("transport: Config.%w", err)
	}
	for id, address := range c.Peers {
		if id == 0 || address == "" {
			return c, fmt.Errorf("transport: Config.Peers has member %x at %q; "+
				"ids start at 1, and each needs host:port", id, address)
		}
	}
	return c, nil
}

// defaultAdvertise returns the default for Advertise. listening is the listener's address.
func (c Config) defaultAdvertise(listening string) string {
	for _, address := range [...]string{c.Peers[c.ID], listening} {
		if CheckAdvertise(address) == nil {
			return address
		}
	}
	return ""
}

// CheckAdvertise returns an error that says why peers could not dial address, host:port or unix://PATH.
func CheckAdvertise(address string) error {
	if err := wire.CheckAddress(address); err != nil {
		return err
	}
	if kind, file := SplitAddress(address); kind == "unix" && file != "" {
		return nil
	}
	host, port, err := net.SplitHostPort(address)
	switch {
	case err != nil:
		return err // it names the address
	case host == "" || port == "" || port == "0":
		return fmt.Errorf("address %q has no host or no port", address)
	}
	if ip, err := netip.ParseAddr(host); err == nil && ip.IsUnspecified() {
		return fmt.Errorf("address %q is a wildcard address; use one that peers can dial", address)
	}
	return nil
}

func defaultTo[T int | time.Duration](v *T, value T) {
	if *v == 0 {
		*v = value
	}
}

// Listen starts the transport: it listens, and dials every peer. From then on packets are delivered to h.
func Listen(c Config, h Handler) (*Transport, error) { return start(c, h, c.network()) }

func start(given Config, h Handler, n network) (*Transport, error) {
	c, err := given.withDefaults()
	if err != nil {
		return nil, err
	}
	listeners, err := listenAll(n, append([]string{c.Listen}, c.ListenAlso...))
	if err != nil {
		return nil, err
	}
	t := &Transport{
		config:    c,
		boot:      newBoot(),
		binding:   make(chan struct{}, 1),
		handler:   h,
		started:   time.Now(),
		listeners: listeners,
		log:       ratelog.NewDedup(c.Logger),
		rejectLog: ratelog.NewDedup(c.Logger),
		leaving:   map[raft.NodeID]*peer{},
		receiving: map[raft.NodeID]*receiveLocks{},
	}
	t.cluster.Store(c.ClusterID)
	t.tracker = h.Stamps()
	if t.tracker != nil {
		t.boot = stampBoot<<32 | t.boot>>32
	}
	n = n.withDialTimeout(c.RTT.Timeout(max(dialTimeoutMin, given.HandshakeTimeout), rtt.Step))
	t.net = n.secured(c.TLS, func(address string, cause error) {
		t.log.Warn("TLS connection to peer failed; falling back to plaintext", "address", address, "cause", cause)
	})
	if c.Advertise == "" {
		t.config.Advertise = c.defaultAdvertise(t.Addr())
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.peers.Store(&map[raft.NodeID]*peer{})
	for _, l := range listeners {
		t.running.Go(func() { t.accept(l) })
	}
	for id, address := range c.Peers {
		t.SetPeer(id, address)
	}
	if c.Seek != nil {
		t.running.Go(t.seek)
	}
	return t, nil
}

// listenAll listens on all addresses, or on none.
func listenAll(n network, addresses []string) (ls []net.Listener, err error) {
	for _, address := range addresses {
		l, err := n.listen(address)
		if err != nil {
			closeAll(ls)
			return nil, fmt.Errorf("transport: cannot listen on %s for peers: %w", address, unwrapOpError(err))
		}
		ls = append(ls, l)
	}
	return ls, nil
}

func closeAll(ls []net.Listener) {
	for _, l := range ls {
		l.Close()
	}
}

func newBoot() uint64 {
	var b [8]byte
	rand.Read(b[:]) // it never fails
	return binary.LittleEndian.Uint64(b[:])
}

// hello returns the handshake message that this member sends to another one.
func (t *Transport) hello(to raft.NodeID, class wire.Class) wire.Hello {
	c := &t.config
	return wire.Hello{
		ClusterID: t.cluster.Load(), From: c.ID, To: to, Incarnation: c.Incarnation, Boot: t.boot, Class: class,
		Address: c.Advertise,
	}
}

func (t *Transport) uptime() time.Duration { return time.Since(t.started) }

// Addr returns the listen address as host:port, with the port that was actually bound.
func (t *Transport) Addr() string { return t.listeners[0].Addr().String() }

// Send queues p for the peer; an InstallSnapshot goes to a separate queue. It never blocks. p is encoded before Send
// returns, and is not retained. If the outbox is full, the peer is unknown or p is too large, p is dropped and counted
// in Stats. A queued packet can still be lost.
func (t *Transport) Send(to raft.NodeID, p wire.Packet) { t.send(to, p, (*outbox).put) }

func (t *Transport) send(to raft.NodeID, p wire.Packet, put func(*outbox, wire.Packet) putResult) (*peer, putResult) {
	peer := (*t.peers.Load())[to]
	if peer == nil {
		t.droppedUnknown.Add(1)
		return nil, noAddress
	}
	class := classOf(p.Message)
	if class == wire.Bulk {
		put = (*outbox).put // Flush does not cover it
	}
	result := put(&peer.lanes[class].out, p)
	switch result {
	case noAddress:
		t.droppedUnknown.Add(1)
	case tooLarge:
		t.log.Warn("packet to peer exceeds the maximum frame size; raise FrameBytesMax on all members",
			"member-id", to.Hex(), "packet", fmt.Sprintf("%T", p.Message), "frameBytesMax", t.config.FrameBytesMax)
	}
	return peer, result
}

// SetPeer adds the peer id at address, or changes its address, which opens a new connection. An empty address removes
// the peer: its queued packets are still written, for about a second at most, and then its connections are closed. Like
// any other member, it can reconnect as a guest.
func (t *Transport) SetPeer(id raft.NodeID, address string) {
	if id == t.config.ID || id == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return
	}
	p := (*t.peers.Load())[id]
	switch {
	case p == nil && address != "":
		t.add(id, address, false)
	case p == nil:
	case address != "":
		p.configure(address)
	case p.isGuest():
		t.drop(p)
	default:
		t.replace(id, nil)
		t.leaving[id] = p
		p.leave()
	}
}

// add creates a peer or guest for id, which must not have one. The caller holds the mutex.
func (t *Transport) add(id raft.NodeID, address string, guest bool) *peer {
	if p := t.leaving[id]; p != nil {
		t.drop(p) // or its connection and the new one would replace each other
	}
	receiving := t.receiving[id]
	if receiving == nil {
		receiving = newReceiveLocks()
		t.receiving[id] = receiving
	}
	receiving.users++
	p := newPeer(t, id, address, guest, receiving)
	t.replace(id, p)
	p.start()
	return p
}

// drop stops and unregisters a peer at once, unless that has already happened. The caller holds the mutex.
func (t *Transport) drop(p *peer) {
	switch {
	case (*t.peers.Load())[p.id] == p:
		t.replace(p.id, nil)
	case t.leaving[p.id] == p:
		delete(t.leaving, p.id)
	default:
		return
	}
	p.stop()
	t.unrefReceiveLocks(p.id)
}

// replace sets the peer for id to p, or deletes it if p is nil. The caller holds the mutex.
func (t *Transport) replace(id raft.NodeID, p *peer) {
	peers := maps.Clone(*t.peers.Load())
	delete(peers, id)
	if p != nil {
		peers[id] = p
	}
	t.peers.Store(&peers)
}

// Close stops the transport and waits for all its goroutines, so no handler method is running or called after it
// returns. Queued packets are dropped.
func (t *Transport) Close() error {
	t.mu.Lock()
	if !t.closed {
		t.closed = true
		t.cancel()
		closeAll(t.listeners)
		for _, conn := range t.unidentified {
			conn.Close()
		}
		for _, p := range *t.peers.Load() {
			p.stop()
		}
		// Removed peers are stopped by dropWhenDrained, which sees that ctx is canceled.
	}
	t.mu.Unlock()
	t.running.Wait()
	return nil
}
