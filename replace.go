package balsa

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/wakeup"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport"
	"github.com/balsa-raft/balsa/wire"
)

// Replace replaces the lost or unusable data directory of a stopped member or host with an empty one. Call it on that
// server, with the Config for Open or OpenHost, and then open the member with empty state machines. It keeps its ID,
// catches up as a learner, and becomes a voter again if it was one. A host is replaced in all of its groups.
// Config.AutoReplace does the same without a call.
//
// Replace blocks until a quorum of the other members has committed the replacement, or ctx ends. They wait while the
// old directory is still in use. Only then does Replace move everything in config.Dir to its subdirectory
// corrupt/replaced, whose earlier contents it deletes. The error wraps ErrNoLeader if no peer is configured and none
// connects.
func Replace(ctx context.Context, config Config) error {
	config = config.withDefaults()
	if err := errors.Join(ctx.Err(), config.validate()); err != nil {
		return err
	}
	if config.anyCluster() {
		stored, err := host.ReadIdentity(config.FS, config.Dir)
		if err != nil {
			return errorf("balsa: the cluster of %s is unknown: set Config.Join, or open an empty directory with "+
				"Config.AutoReplace: %w", config.Dir, err)
		}
		config.Join = stored.ClusterID
	}
	id := host.Identity{ClusterID: config.Cluster(), Member: config.ID, Incarnation: newRand().Uint64() | 1}
	if former, _ := host.ReadFormer(config.FS, config.Dir); slices.Contains(former, id.ClusterID) {
		return fmt.Errorf("balsa: the cluster of %s was restored or forced, and has a new ID: to replace this member, "+
			"set Config.Join instead of Config.Members", config.Dir)
	}
	r := newReplacer(config, id)
	err := datadir.Replace(ctx, config.FS, config.Dir, datadir.Identity(id), func() error { return r.awaitQuorum(ctx) })
	if err == nil {
		config.Logger.Warn("replaced the data directory; any former contents are in its subdirectory corrupt/replaced",
			"data-dir", config.Dir)
	}
	return err
}

// openOrReplace calls open. With Config.AutoReplace it replaces an unusable, non-empty data directory, and retries.
func openOrReplace[C, R any](
	ctx context.Context, config Config, id raft.GroupID, user StateMachine[C, R],
) (*Node[C, R], error) {
	n, err := open(ctx, config, id, user)
	if _, decided := datadir.Inspected(ctx); decided || !config.AutoReplace || !errors.Is(err, ErrReplaced) {
		return n, err
	}
	if _, durable := user.(Durable); durable { // its files are open, and would be ahead of the empty log
		return nil, condition.New(condition.Of(err), err,
			"Close the state machine, call balsa.Replace, and open the member with an empty state machine")
	}
	config.withDefaults().Logger.Error("the data directory is unusable; replacing it", "error", err)
	if failed := Replace(ctx, config); failed != nil {
		return nil, errors.Join(err, failed)
	}
	return open(ctx, config, id, user)
}

// replacer asks the peers to replace this member's previous data directory with the one that has the identity self.
type replacer struct {
	config Config
	self   host.Identity
	done   chan struct{} // closed when process.replaceSelf returns
	lost   atomic.Bool   // this process is or was replacing a lost data directory

	waitsFor string // why the last request failed
	loggedAt time.Time

	mu      sync.Mutex
	inbound map[NodeID]string // the addresses of peers that have dialed; with Config.Join no others may be known
}

func newReplacer(config Config, self host.Identity) *replacer {
	return &replacer{config: config, self: self, done: make(chan struct{}), inbound: map[NodeID]string{}}
}

func (r *replacer) recordInbound(m transport.Meeting) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if m.Called && m.Address != "" && (len(r.inbound) < raft.MembersMax || r.inbound[m.Peer] != "") {
		r.inbound[m.Peer] = m.Address
	}
}

// seekTimeout bounds a call of Config.Seek.
const seekTimeout = 2 * time.Second

// peers returns the addresses at which other members may be.
func (r *replacer) peers(ctx context.Context) []string {
	r.mu.Lock()
	all := slices.Collect(maps.Values(r.inbound))
	r.mu.Unlock()
	all = slices.AppendSeq(all, maps.Values(r.config.Addresses))
	for _, addresses := range r.config.peerAddresses() {
		all = append(all, addresses...)
	}
	if r.config.Seek != nil {
		ctx, cancel := context.WithTimeout(ctx, seekTimeout)
		defer cancel()
		found := r.config.Seek(ctx)
		all = append(all, found[:min(len(found), raft.MembersMax)]...)
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(address string) bool {
		return address == r.config.Advertise || address == r.config.Listen || transport.AnyPort(address)
	})
}

// ask sends a query about this member to all peers at once. It returns the responses that list it, by address.
func (r *replacer) ask(ctx context.Context, peers []string, query string) map[string]Place {
	responses := map[string]Place{}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, peer := range peers {
		asking.Go(func() {
			a, err := r.config.FindPlace(ctx, peer, query)
			if err == nil && a.Cluster == r.self.ClusterID && a.Member == r.self.Member {
				mu.Lock()
				defer mu.Unlock()
				responses[peer] = a
			}
		})
	}
	asking.Wait()
	return responses
}

func (r *replacer) isOtherDir(incarnation uint64) bool {
	return incarnation != 0 && incarnation != r.self.Incarnation
}

// isLost reports whether a peer lists this member with a different data directory.
func (r *replacer) isLost(ctx context.Context) bool {
	for _, a := range r.ask(ctx, r.peers(ctx), byID+r.self.Member.Hex()) {
		if r.isOtherDir(a.Incarnation) {
			return true
		}
	}
	return false
}

// Reasons for which a replacement is blocked.
const (
	waitsForQuorum = "no reachable member has a leader that lists this member. Start the other members, and upgrade " +
		"any that run 0.2.0 or earlier. If a majority has lost its data, run \"balsa recover plan\""
	waitsForExit = "another server runs as this member, with its data directory. Stop that server, or give this one " +
		"its own ID and address"
	waitsForLeader = "the leader has not committed the replacement yet. It waits three election timeouts for the old " +
		"data directory, and must run a release after 0.2.0"
)

// request makes one attempt, and reports whether the replacement is committed.
func (r *replacer) request(ctx context.Context, peers []string) bool {
	query, waits := replaceQuery{member: r.self.Member, cluster: r.self.ClusterID}, waitsForQuorum
	responses := r.ask(ctx, peers, query.String())
	for _, a := range responses {
		switch {
		case a.Version == replaceConnected && r.isOtherDir(a.Incarnation): // it may be partitioned only from the leader
			waits = waitsForExit
		case a.Version != replaceNoLeader && waits == waitsForQuorum:
			waits = waitsForLeader
		}
	}
	if query.incarnation = r.self.Incarnation; waits == waitsForLeader {
		for _, a := range r.ask(ctx, slices.Collect(maps.Keys(responses)), query.String()) {
			if a.Version == replaceCommitted {
				return true
			}
		}
	}
	if ctx.Err() == nil && (waits != r.waitsFor || time.Since(r.loggedAt) >= time.Minute) {
		r.waitsFor, r.loggedAt = waits, time.Now()
		r.config.Logger.Warn("waiting to replace this member's lost data directory", "cause", waits)
	}
	return false
}

// pause waits until the next attempt. It returns false if ctx ends first.
func (r *replacer) pause(ctx context.Context) bool {
	return wakeup.Sleep(ctx, min(r.config.ElectionTimeout/2, time.Second))
}

// inboundTimeout is how long Replace waits for a peer to dial, if it knows none. Peers dial about once per second.
const inboundTimeout = 5 * time.Second

// awaitQuorum requests the replacement while the member is not running, and waits until it is committed. It listens
// only to learn its peers' addresses.
func (r *replacer) awaitQuorum(ctx context.Context) error {
	c := r.config
	t, err := transport.Listen(transport.Config{
		ID: c.ID, ClusterID: r.self.ClusterID, Incarnation: r.self.Incarnation, Logger: slog.New(slog.DiscardHandler),
		Listen: c.Listen, ListenAlso: c.ListenAlso, Advertise: c.Advertise, Network: c.Network, TLS: c.TLS.transport(),
		Vet: func(m transport.Meeting) error {
			r.recordInbound(m)
			return errors.New("it has lost its data directory, and waits to be replaced")
		},
	}, noHandler{})
	if err != nil {
		return err
	}
	defer t.Close()
	for start := time.Now(); ; {
		switch peers := r.peers(ctx); {
		case len(peers) == 0 && time.Since(start) > inboundTimeout:
			return errorf("%w: this member was not replaced, because it knows no other member", ErrNoLeader)
		case len(peers) > 0 && r.request(ctx, peers):
			return nil
		case !r.pause(ctx):
			return errorf("balsa: the data directory was not replaced: %w: %s", ctx.Err(),
				cmp.Or(r.waitsFor, waitsForQuorum))
		}
	}
}

// noHandler is the transport.Handler of a transport that accepts no peer.
type noHandler struct{}

func (noHandler) Receive(NodeID, []wire.Packet)        {}
func (noHandler) Unreachable(NodeID)                   {}
func (noHandler) Refused(NodeID, wire.Verdict, string) {}

// checkDataLost asks the peers, before the member starts, whether an empty directory means lost data. Otherwise a
// majority of empty members could elect a leader before the survivor has rejected them.
func (p *process) checkDataLost(ctx context.Context) error {
	p.replacer = newReplacer(p.config, p.host.Identity())
	if p.isWaiting() {
		return nil
	}
	if p.config.AutoReplace && !p.host.Replacing() && len(p.host.Stored()) == 0 && p.replacer.isLost(ctx) {
		return p.host.SetReplacing(true)
	}
	return nil
}

// replaceSelf completes the replacement of a running member, if it needs one. It calls admitted as the last step.
func (p *process) replaceSelf(admitted func() error) {
	r := p.replacer
	defer close(r.done)
	if awaitDone(p.ctx, p.host.Bound()) != nil {
		return
	}
	r.self.ClusterID = p.host.Identity().ClusterID // it was zero while this server waited to be added
	if !p.awaitLost() {
		return
	}
	r.lost.Store(true)
	err := p.host.SetReplacing(true)
	if err == nil {
		if !p.awaitRecorded() {
			return
		}
		err = admitted()
	}
	if p.ctx.Err() != nil {
		return
	}
	if err == nil {
		err = p.host.SetReplacing(false)
	}
	if err != nil {
		p.members.Fail(err)
		return
	}
	p.config.Logger.Info("rejoined the cluster with a new data directory", "data-dir", p.config.Dir)
}

// awaitLost returns true once this member is known to have lost its data directory, and false once it has a log.
func (p *process) awaitLost() bool {
	for {
		empty := p.members.Status().LastIndex == 0 // first: Replacing becomes true only while the log is empty
		switch {
		case p.host.Replacing():
			return true
		case !empty || !p.config.AutoReplace || !p.replacer.pause(p.ctx) || p.members.Err() != nil:
			return false
		case p.members.Status().LastIndex == 0 && p.replacer.isLost(p.ctx): // with Config.Join it dials no peer
			p.host.Refused(0, wire.WrongIncarnation, "a peer lists another data directory")
		}
	}
}

// awaitRecorded requests the replacement until it is committed and durable in the local log. It returns false if the
// member stops.
func (p *process) awaitRecorded() bool {
	for r := p.replacer; ; {
		s := p.members.Status()
		self, _ := s.Configuration.Member(p.config.ID)
		if self.Incarnation == r.self.Incarnation && s.Configuration.Index <= min(s.CommitIndex, s.DurableIndex) {
			return true
		}
		if !r.pause(p.ctx) || p.members.Err() != nil {
			return false
		}
		// After Replace the leader is about to dial, and a request to no peer would warn of a lost quorum.
		if p.members.Status().Leader == 0 {
			if peers := r.peers(p.ctx); len(peers) > 0 {
				r.request(p.ctx, peers)
			}
		}
	}
}

// awaitReplaced waits until a host that has lost its data directory has rediscovered its groups.
func (h *Host) awaitReplaced(ctx context.Context) error {
	if !h.hosts.host.Replacing() {
		return nil
	}
	select {
	case <-h.hosts.replacer.done:
		if !h.hosts.host.Replacing() {
			return nil
		}
		<-h.Done()
		return h.Err()
	case <-ctx.Done():
		return errorf("balsa: this host has lost its data directory, and a quorum of the hosts has not replaced "+
			"it yet: %w", ctx.Err())
	}
}

// discoverGroups records the groups that list this host, according to the hosts that respond.
func (h *Host) discoverGroups() error {
	p := h.hosts.process
	for _, m := range p.members.Configuration().Members {
		for after, failures := raft.GroupID(0), 0; m.ID != p.config.ID && failures < 2; {
			address := cmp.Or(p.transport.ConnectedAt()[m.ID], m.Address)
			a, err := p.transport.Ask(p.ctx, address, fmt.Sprintf(nextGroupFormat, uint64(p.config.ID), uint64(after)))
			if err != nil {
				failures++
				continue
			}
			if a.ClusterID != p.replacer.self.ClusterID || a.Member != p.config.ID || raft.GroupID(a.At) <= after {
				break
			}
			after, failures = raft.GroupID(a.At), 0
			if err := h.expect(after); err != nil {
				return err
			}
		}
	}
	return nil
}

// expect adds a discovered group to Groups, unless this host stores another group with the same ID.
func (h *Host) expect(number raft.GroupID) error {
	if stored := h.storedNumber(idOf(number)); stored != 0 && stored != number {
		return nil
	}
	if err := h.hosts.host.Expect(number); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.numbers[idOf(number)] = number
	return nil
}
