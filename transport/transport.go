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

	"github.com/balsa-raft/balsa/internal/lifecycle/stamp"
	"github.com/balsa-raft/balsa/internal/ratelog"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wire"
)

// Config says which member this is, and which are its peers. ID and Listen are required.
type Config struct {
	ID        raft.NodeID
	ClusterID uint64
	// Bind, if it is set and ClusterID is zero, makes this member adopt the cluster of the first peer that dials it by
	// its ID and passes the TLS checks. It runs before that peer is accepted, one call at a time, until it succeeds.
	Bind func(cluster uint64, peer raft.NodeID) error
	// Network is how members listen and dial; TCP by default.
	Network Network
	// TLS secures the connections with other members. Without it they are in the clear.
	TLS *TLS
	// Former are the previous cluster IDs: clusters that this member belonged to before its data directory became a new
	// one. Their members are rejected like those of any other cluster, with a reason that explains what happened.
	Former []uint64
	// Incarnation identifies this member's data directory. Peers receive it, and may reject this member if they know
	// another.
	Incarnation uint64
	// Listen is the address to accept peers' connections on, as host:port; port 0 takes any that is free.
	Listen string
	// Advertise is where others reach this member, as host:port of at most 255 bytes. Every member that this one
	// dials receives it, so that a member that does not know this one can respond.
	//
	// By default it is this member's own address among Peers, or else the address that is listened on. If that is
	// a wildcard, it is empty, and members that do not know this one cannot respond to it.
	Advertise string
	// Peers are the addresses of the members, as host:port. This member's own may be among them.
	Peers map[raft.NodeID]string
	// ListenAlso are further addresses to accept peers' connections on.
	ListenAlso []string
	// Places are alternative addresses of members, besides the one that SetPeer names, which is dialed first. A
	// member that restarts at a different address is found there, or announces its new address in its hello.
	Places map[raft.NodeID][]string
	// Seek, if it is set, returns addresses at which members may be found, without saying which. It is called
	// again and again while a peer cannot be reached, and by a member that has no peers; ctx bounds it.
	Seek func(ctx context.Context) []string
	// Admit, if it is set, decides whether peer may be the member with the data directory of that incarnation. It is
	// asked about every connection with a member of the right cluster, in either direction.
	//
	// An error rejects the connection. The verdict is UnknownSender if it wraps ErrUnknownSender, and
	// WrongIncarnation otherwise. Its text is logged, and sent to the other side if it dialed, so it should
	// say what to do.
	//
	// Admit is called from several goroutines, may be asked more than once about one connection, and must not call
	// the transport. See Recheck.
	Admit func(peer raft.NodeID, incarnation uint64) error
	// Vet, if it is set, is called before this member says hello to a peer, and before it accepts a peer's hello. It
	// can ask the peer questions. After an error there is no connection. It is called from several goroutines.
	Vet func(Meeting) error
	// MeetCluster, if it is set, is called with the cluster ID of a server that has rejected this member at a peer's
	// address, because it belongs to another cluster. It is called from several goroutines.
	MeetCluster func(id uint64)
	// Find, if it is set, serves queries to this member (see Ask). It returns the member that others reach at
	// address, or zero; the incarnation of its data directory, or zero if it has not shown one; and the log
	// index of the configuration that says so. It is called from several goroutines.
	Find func(address string) (member raft.NodeID, incarnation uint64, at raft.Index)
	// Track, if it is set, is called with each packet that is put for a peer. If it returns a function, that is
	// called when the connection starts to write the packet. Neither may block or call the transport, or keep
	// anything of the packet.
	Track func(to raft.NodeID, p wire.Packet) (sending func())
	// RoundTrip, if it is set, is called about once a second for each peer. It receives how long the peer took to
	// respond to a ping that was sent after everything that was queued for it. It must not block or call the
	// transport.
	RoundTrip func(peer raft.NodeID, took time.Duration)
	// Logger receives what operators should know; slog.Default by default.
	Logger *slog.Logger

	// OutboxBytesMax bounds what waits for one peer, encoded; 64 MiB by default. It should hold what the members let be
	// in flight to one peer: the unacknowledged entries of all groups, and on a follower its forwarded proposals.
	// Snapshots are not among it: up to 8 MiB of their chunks wait for one peer besides.
	OutboxBytesMax int
	// FrameBytesMax bounds one packet, with four bytes to spare, in both directions; 64 MiB by default. It must exceed
	// the largest command. Members may differ while it is being changed: the smaller limit holds.
	FrameBytesMax int
	// HandshakeTimeout bounds the opening of a connection, by either side; 2 s by default.
	HandshakeTimeout time.Duration
	// IdleTimeout is how long a connection may show no sign of life before it counts as broken; 5 s by default.
	// Signs come about every half second, so it should be at least 1 s. It is also how long a connection for snapshots
	// stays open when there are none.
	IdleTimeout time.Duration
}

// Handler takes what comes from peers. A member that is not in the configuration and has said hello is a peer
// here, too.
type Handler interface {
	// Receive takes packets that peer from has sent, in its order. The slice, the packets and the bytes that they
	// alias belong to the handler. A batch is of one class: either InstallSnapshots alone, or none. Receive is called
	// from one goroutine at a time for one peer and class; the calls of two peers, or of two classes, overlap.
	//
	// It may block until there is free space: then that peer's connection of that class, and no other, backs up. The
	// peer takes one that is stuck for its IdleTimeout for broken. It must return soon once Close has been called.
	Receive(from raft.NodeID, batch []wire.Packet)
	// Unreachable says that the main connection to peer has broken, or that one could not be made, and that what was on
	// its way is lost. It is called once for each such failure, so again and again while a peer is down. It must not
	// block. Lost snapshot chunks are not reported: their sender notices the missing responses.
	Unreachable(peer raft.NodeID)
	// Refused reports a rejection: peer rejected our main connection. The verdict and the reason from its response are
	// untrusted input. It is called once for each rejection, before Unreachable, so again and
	// again while the cause lasts. It must not block.
	Refused(peer raft.NodeID, verdict wire.Verdict, reason string)
}

// ErrClosed is returned by calls after Close.
var ErrClosed = errors.New("transport: closed")

// Transport is one member's connections to its peers. It is safe for concurrent use.
type Transport struct {
	config    Config
	boot      uint64 // random; peers see from it that this process is another than before
	started   time.Time
	handler   Handler
	tracker   stamp.Tracker // of handler; nil if it has none
	log       *ratelog.Dedup
	rejectLog *ratelog.Dedup // separate: unidentified clients can cause any number
	net       network
	listeners []net.Listener  // Config.Listen's first
	ctx       context.Context // ends when Close starts
	cancel    context.CancelFunc
	running   sync.WaitGroup // every goroutine

	binding chan struct{} // a semaphore, held during Config.Bind
	cluster atomic.Uint64 // Config.ClusterID, or what Config.Bind has accepted

	// peers are those that can be sent to, guests among them. The map is replaced, never changed, so that Send needs no
	// lock that others hold.
	peers          atomic.Pointer[map[raft.NodeID]*peer]
	droppedUnknown atomic.Uint64
	refused        atomic.Uint64
	queues         acceptQueues                             // for peer streams
	get            atomic.Pointer[func(path string) []byte] // see HandleGet

	mu           sync.Mutex
	closed       bool
	unidentified []*unidentifiedConn    // accepted, handshake not finished; oldest first
	leaving      map[raft.NodeID]*peer  // removed, and not yet ended
	receiving    map[raft.NodeID]*turns // of each id that has a peer, or still a connection from an earlier one
}

const (
	outboxBytesMaxDefault   = 64 << 20
	frameBytesMaxDefault    = 64 << 20
	handshakeTimeoutDefault = 2 * time.Second
	idleTimeoutDefault      = 5 * time.Second

	// pingInterval is how long a dialer hears nothing before it writes a ping, unless its
	// IdleTimeout asks for more haste.
	pingInterval = 500 * time.Millisecond
	// silentMax is in how many parts an IdleTimeout is waited for. A process that was stopped finds all its deadlines
	// passed when it goes on; it must look for what has arrived meanwhile before it calls its peers silent.
	silentMax = 4
	// askInterval is how often a peer is pinged for RoundTrip, though it shows signs of life.
	askInterval = time.Second
	// pongInterval is the minimum interval between an acceptor's keepalives, except for responses to pings.
	pongInterval = 300 * time.Millisecond

	backoffMin = 20 * time.Millisecond
	backoffMax = time.Second
	// redialInterval is how often a local address without a listener is dialed during the backoff. A server that has
	// lost its data directory listens there for only 100 ms before it bootstraps a second cluster (ADR 32).
	redialInterval = 40 * time.Millisecond

	// flushTimeout is how long what waits for a peer may take to be written after the peer was removed.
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
	defaultTo(&c.HandshakeTimeout, handshakeTimeoutDefault)
	defaultTo(&c.IdleTimeout, idleTimeoutDefault)
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.OutboxBytesMax < 0 {
		return c, fmt.Errorf("transport: Config.OutboxBytesMax is %d", c.OutboxBytesMax)
	}
	if c.FrameBytesMax < 0 || int64(c.FrameBytesMax) > math.MaxInt32 {
		return c, fmt.Errorf("transport: Config.FrameBytesMax is %d, it can be up to %d",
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

// advertised returns what Advertise is by default; listening is the listener's address.
func (c Config) advertised(listening string) string {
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
		return fmt.Errorf("address %q lacks its host or its port", address)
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

// Listen starts the transport: it listens, and dials every peer. Packets are handed to h from now on.
func Listen(c Config, h Handler) (*Transport, error) { return start(c, h, c.network()) }

func start(c Config, h Handler, n network) (*Transport, error) {
	c, err := c.withDefaults()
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
		receiving: map[raft.NodeID]*turns{},
	}
	t.cluster.Store(c.ClusterID)
	if t.tracker = stamp.TrackerOf(h); t.tracker != nil {
		t.boot = stampBoot<<32 | t.boot>>32
	}
	t.net = n.secured(c.TLS, func(address string, why error) {
		t.log.Warn("TLS connection to peer failed; falling back to plaintext", "address", address, "cause", why)
	})
	if c.Advertise == "" {
		t.config.Advertise = c.advertised(t.Addr())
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
			return nil, fmt.Errorf("transport: cannot listen on %s for peers: %w", address, plain(err))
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

// hello is what this member says to another one first.
func (t *Transport) hello(to raft.NodeID, class wire.Class) wire.Hello {
	c := &t.config
	return wire.Hello{
		ClusterID: t.cluster.Load(), From: c.ID, To: to, Incarnation: c.Incarnation, Boot: t.boot, Class: class,
		Address: c.Advertise,
	}
}

func (t *Transport) uptime() time.Duration { return time.Since(t.started) }

// Addr returns the address that is listened on, as host:port with the port that was taken.
func (t *Transport) Addr() string { return t.listeners[0].Addr().String() }

// Send queues p for the peer, an InstallSnapshot apart from everything else. It never blocks. p is encoded before Send
// returns, so nothing of it is kept. If the outbox is full, or there is no such peer, or p is too large, it is dropped
// and counted in Stats; a packet that is queued can be lost all the same.
func (t *Transport) Send(to raft.NodeID, p wire.Packet) { t.send(to, p, (*outbox).put) }

func (t *Transport) send(to raft.NodeID, p wire.Packet, put func(*outbox, wire.Packet) verdict) {
	peer := (*t.peers.Load())[to]
	if peer == nil {
		t.droppedUnknown.Add(1)
		return
	}
	class := classOf(p.Message)
	if class == wire.Bulk {
		put = (*outbox).put // Flush does not cover it
	}
	switch put(&peer.lanes[class].out, p) {
	case nowhere:
		t.droppedUnknown.Add(1)
	case tooLarge:
		t.log.Warn("packet to peer exceeds the maximum frame size; raise FrameBytesMax on all members",
			"member-id", to.Hex(), "packet", fmt.Sprintf("%T", p.Message), "frameBytesMax", t.config.FrameBytesMax)
	}
}

// SetPeer makes peers of this member include id at address, or changes its address, which opens a new connection. An
// empty address removes the peer: what waits for it is still written, for about a second at most, and then its
// connections are closed. It can come back like anyone who says hello.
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
		p.settle(address)
	case p.isGuest():
		t.end(p)
	default:
		t.replace(id, nil)
		t.leaving[id] = p
		p.leave()
	}
}

// add makes a peer or guest of id, which has none. The caller holds the mutex.
func (t *Transport) add(id raft.NodeID, address string, guest bool) *peer {
	if p := t.leaving[id]; p != nil {
		t.end(p) // or its connection and the new one would replace each other
	}
	receiving := t.receiving[id]
	if receiving == nil {
		receiving = newTurns()
		t.receiving[id] = receiving
	}
	receiving.users++
	p := newPeer(t, id, address, guest, receiving)
	t.replace(id, p)
	p.start()
	return p
}

// end ends a peer at once, unless it has ended already. The caller holds the mutex.
func (t *Transport) end(p *peer) {
	switch {
	case (*t.peers.Load())[p.id] == p:
		t.replace(p.id, nil)
	case t.leaving[p.id] == p:
		delete(t.leaving, p.id)
	default:
		return
	}
	p.stop()
	t.yield(p.id)
}

// replace makes p, or nobody, the peer of that id. The caller holds the mutex.
func (t *Transport) replace(id raft.NodeID, p *peer) {
	peers := maps.Clone(*t.peers.Load())
	delete(peers, id)
	if p != nil {
		peers[id] = p
	}
	t.peers.Store(&peers)
}

// Close stops the transport and waits until everything that it started has ended, so no method of the handler is
// running or will be called after it. Packets that wait are dropped.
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
		// Those that leave are stopped by depart, which sees that ctx has ended.
	}
	t.mu.Unlock()
	t.running.Wait()
	return nil
}
