package host

import (
	"fmt"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/host/digest"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// Divergence detection (docs/adr/0028). The applier sums the digests that the state machine reports. The shard
// exchanges these sums with all other members, without the core, so a quiescent group is not woken. Each member decides
// only about itself: it stops if a majority agrees on entries in which it differs.

const (
	// digestInterval is the minimum time between two checks of a group.
	digestInterval = 2 * time.Second
	// digestPass is the time that a host with very many groups takes to check them all.
	digestPass = 10 * time.Second
	// After digestAttempts requests without a response, a member gets one per digestBackoff. It is probably down.
	digestAttempts = 3
	digestBackoff  = 20 * time.Second
	// digestGrace is how long a mismatch waits for a majority before it is reported. Without it, a member that lags or
	// restarts would make the server reject all writes.
	digestGrace = 30 * time.Second
)

// digestCheck is the comparison of a group's digests with those of its peers.
type digestCheck struct {
	*digests
	peers    []digestPeer
	compared uint64 // the id of the series that peers refers to
}

// digestPeer is the state of the comparison with another member. Times are Shard.ticks, which skip a pause of the
// process.
type digestPeer struct {
	id          raft.NodeID
	acked       raft.Index // it has acknowledged the local series up to this index
	attempts    int        // requests since its last report
	requestedAt uint64

	series digest.Series // its last report; the sums are kept only while there is a mismatch with some member
	// differing is kept across later reports of the same series, which may no longer have sums near these entries.
	differing []digest.Range
	since     uint64 // when the mismatch was first seen
	outvoted  bool   // a majority has decided against it
}

func (p *digestPeer) mismatch() bool { return len(p.differing) > 0 && !p.outvoted }

// firstMismatch returns a member with an undecided mismatch, or nil.
func (d *digestCheck) firstMismatch() *digestPeer {
	for i := range d.peers {
		if d.peers[i].mismatch() {
			return &d.peers[i]
		}
	}
	return nil
}

func (d *digestCheck) peer(id raft.NodeID) *digestPeer {
	for i := range d.peers {
		if d.peers[i].id == id {
			return &d.peers[i]
		}
	}
	return nil
}

// digestSchedule spreads the checks of a host's groups over ticks.
type digestSchedule struct {
	next    int    // in Shard.groups
	started uint64 // Shard.ticks at the start of this pass
}

// checkDigests is called with each tick.
func (s *Shard) checkDigests() {
	d := &s.digestSchedule
	if d.next >= len(s.groups) && s.elapsed(d.started) >= digestInterval {
		d.next, d.started = 0, s.ticks
	}
	for n := 1 + time.Duration(len(s.groups))*s.tick/digestPass; n > 0 && d.next < len(s.groups); n-- {
		s.groups[d.next].checkDigests()
		d.next++
	}
}

// checkDigests sends the series to the members that have not acknowledged all of it, and to all during a mismatch.
func (g *shardGroup) checkDigests() {
	d, s := &g.digests, g.shard
	if g.shared.Err() != nil {
		return
	}
	var due []raft.NodeID
	d.mu.Lock()
	g.updateDigestPeers()
	mismatch := d.firstMismatch()
	for i := range d.peers {
		p := &d.peers[i]
		backsOff := p.attempts >= digestAttempts && s.elapsed(p.requestedAt) < digestBackoff
		isDue := p.acked < d.series.Last() && !backsOff
		if mismatch != nil || isDue {
			p.attempts, p.requestedAt = p.attempts+1, s.ticks
			due = append(due, p.id)
		}
	}
	d.mu.Unlock()
	g.sendDigests(digest.Request, 0, due...)
	g.reportUnresolved(mismatch)
}

// updateDigestPeers updates the peers after a membership change or a reset of the series. The caller holds digests.mu.
func (g *shardGroup) updateDigestPeers() {
	d, c := &g.digests, g.shared.configuration.Load()
	if d.compared != d.series.ID {
		d.compared, d.peers = d.series.ID, nil
	}
	if d.series.Version == 0 {
		return
	}
	d.peers = slices.DeleteFunc(d.peers, func(p digestPeer) bool { _, ok := c.Member(p.id); return !ok })
	for _, m := range c.Members {
		if m.ID != g.host.config.ID && d.peer(m.ID) == nil {
			d.peers = append(d.peers, digestPeer{id: m.ID})
		}
	}
}

func (g *shardGroup) sendDigests(kind byte, acked raft.Index, to ...raft.NodeID) {
	if len(to) == 0 {
		return
	}
	d := &g.digests
	d.mu.Lock()
	d.series.Thin()
	r := digest.Report{Kind: kind, Acked: acked, Series: d.series}
	r.ID += g.shared.origin // or peers could not tell the series of two starts apart
	encoded := r.Encode()
	d.mu.Unlock()
	for _, id := range to {
		g.shared.sendReport(id, encoded)
	}
}

// receiveDigests handles another member's report.
func (g *shardGroup) receiveDigests(from raft.NodeID, m raft.Digests) {
	d := &g.digests
	r, ok := digest.DecodeReport(m.Report)
	if _, member := g.shared.configuration.Load().Member(from); !ok || !member || g.reverts.IsForkedFrom(from) {
		return
	}
	wrong := g.compareDigests(from, &r)
	if wrong != nil {
		for i := range d.peers {
			g.sendDigests(digest.Stopping, 0, d.peers[i].id)
		}
		g.stopDiverged(*wrong)
	} else if r.Kind == digest.Request {
		g.sendDigests(digest.Response, r.Last(), from)
	}
}

// compareDigests compares a report with the local series. If this member differs from a majority, it returns where.
func (g *shardGroup) compareDigests(from raft.NodeID, r *digest.Report) (wrong *digest.Range) {
	d := &g.digests
	d.mu.Lock()
	defer d.mu.Unlock()
	g.updateDigestPeers()
	p := d.peer(from)
	if p == nil {
		return nil
	}
	if p.series.ID != r.ID {
		*p = digestPeer{id: from}
	}
	p.series, p.attempts = r.Series, 0
	if r.Kind == digest.Response {
		p.acked = r.Acked
	}
	if _, differing := d.series.Compare(&p.series); len(differing) > 0 {
		if len(p.differing) == 0 {
			p.since = g.shard.ticks
		}
		p.differing = differing
	}
	if r.Kind == digest.Stopping {
		g.outvote(p)
	}
	wrong = g.decideMismatches()
	if d.firstMismatch() == nil {
		for i := range d.peers {
			d.peers[i].series.Sums = nil
		}
	}
	return wrong
}

// decideMismatches looks for a majority on either side of each mismatch. The caller holds digests.mu.
func (g *shardGroup) decideMismatches() (wrong *digest.Range) {
	d := &g.digests
	for i := range d.peers {
		p := &d.peers[i]
		if !p.mismatch() {
			continue
		}
		for _, r := range p.differing {
			if g.majorityAgrees(&p.series, r) {
				return &r
			}
		}
		if slices.ContainsFunc(p.differing, func(r digest.Range) bool { return g.majorityAgrees(&d.series, r) }) {
			g.outvote(p)
		}
	}
	return nil
}

// majorityAgrees reports whether the members that agree with h in r include a quorum. They must be at least two: a
// single voter is no more likely to be right than its learner.
func (g *shardGroup) majorityAgrees(h *digest.Series, r digest.Range) bool {
	members := 0
	var margin, oldMargin int // agreeing voters minus disagreeing voters
	c := g.shared.configuration.Load()
	for _, m := range c.Members {
		other, vote := &g.digests.series, -1
		if p := g.digests.peer(m.ID); p != nil {
			other = &p.series
		}
		if h.Agrees(other, r) {
			members, vote = members+1, 1
		}
		if m.Suffrage == raft.Voter {
			margin += vote
		}
		if m.Old == raft.Voter {
			oldMargin += vote
		}
	}
	if c.Joint() && oldMargin <= 0 {
		return false
	}
	return members >= 2 && margin > 0
}

func (g *shardGroup) outvote(p *digestPeer) {
	if !p.outvoted {
		p.outvoted = true
		m, _ := g.shared.configuration.Load().Member(p.id)
		g.host.reverts.NotePeerDiverged(p.id, m.Incarnation)
		g.host.logger.Error("another member has diverged from the majority",
			"group", uint64(g.id), "member-id", p.id.Hex(),
			"advice", `replace it only if the others have a quorum without it; for servers, "balsa doctor" checks that`)
	}
}

// reportUnresolved publishes a mismatch that no majority has decided in time. p is nil if there is no mismatch.
func (g *shardGroup) reportUnresolved(p *digestPeer) {
	switch unresolved := &g.digests.unresolved; {
	case p == nil:
		unresolved.Store(nil)
	case unresolved.Load() == nil && g.shard.elapsed(p.since) >= digestGrace:
		err := fmt.Errorf("this member and member %s applied %v differently, and no majority agrees with either: "+
			"stop all writers, start the members that are down, and see %s",
			p.id.Hex(), p.differing[0], manual.URL("docs/operate/divergence.md"))
		unresolved.Store(&err)
		g.host.logger.Error("DATA CORRUPTION: members have diverged", "group", uint64(g.id), "error", err)
	}
}

// stopDiverged stops the group, now and at all later starts.
func (g *shardGroup) stopDiverged(r digest.Range) {
	g.fail(g.host.reverts.MarkDiverged(datadir.Divergence{Group: g.id, After: r.After, Last: r.Last}))
}
