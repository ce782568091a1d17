package raft

import (
	"fmt"
	"slices"
)

// Snapshots in the test cluster. A snapshot is the list of entries that it covers, so that the checks can still compare
// whole logs. It is sent in one message rather than in chunks, and is durable on arrival.

// stream is an outgoing snapshot transfer, from when the host sends it until it is acknowledged or aborted.
type stream struct {
	to      NodeID
	started bool
	term    Term
	at      Index
}

// replaced returns the log after a reset: the entries that the snapshot before index first covers.
func (d *disk) replaced(first Index) []Entry {
	n := int(first) - 1
	if n > len(d.snapshot) {
		panic(fmt.Sprintf("the log would start at %d, but the newest snapshot ends at %d", first, len(d.snapshot)))
	}
	return slices.Clone(d.snapshot[:n])
}

// recover does what a host does before it starts its core. If the log does not have the last entry of the newest
// snapshot, the crash came before the log was reset to the snapshot.
func (d *disk) recover() {
	n := len(d.snapshot)
	if n == 0 || d.holds(d.snapshot[n-1]) {
		return
	}
	d.log, d.first = slices.Clone(d.snapshot), Index(n)+1
	if t := d.snapshot[n-1].Term; d.hardState.CurrentTerm < t {
		d.hardState = HardState{CurrentTerm: t}
	}
}

func (d *disk) holds(e Entry) bool {
	return int(e.Index) <= len(d.log) && d.log[e.Index-1].Term == e.Term
}

// recovered returns the log that a restart would find.
func (d *disk) recovered() []Entry {
	if n := len(d.snapshot); n > 0 && !d.holds(d.snapshot[n-1]) {
		return d.snapshot
	}
	return d.log
}

// savedFirst returns where the log starts, with the saves in flight.
func (s *server) savedFirst() Index {
	if n := len(s.disk.saves); n > 0 {
		return s.disk.saves[n-1].First
	}
	return s.disk.first
}

// compact takes a snapshot of a server's applied entries, and compacts its log up to index to.
func (c *cluster) compact(s *server, to Index) {
	if int(s.applied) > len(s.disk.snapshot) {
		s.disk.base = c.baseAt(s, s.applied)
		s.disk.snapshot = slices.Clone(s.log[:s.applied])
		c.logf("n%d has a snapshot of %d entries", s.id, s.applied)
	}
	s.raft.Compact(to)
}

// startRestore queues a snapshot for the state machine to restore.
func (c *cluster) startRestore(s *server, r Restore) {
	if int(r.Index) > len(s.disk.snapshot) || s.disk.snapshot[r.Index-1].Term != r.Term {
		violate("restore",
			"n%d is to continue from a snapshot at %s, which it does not have", s.id, at(r.Index, r.Term))
	}
	if r.Index <= s.lastIssued {
		violate("restore", "n%d is to continue from a snapshot at %s, and was handed out entries up to %d",
			s.id, at(r.Index, r.Term), s.lastIssued)
	}
	s.applyQueue = append(s.applyQueue, applyItem{Entry: s.disk.snapshot[r.Index-1], restore: true})
	s.lastIssued = r.Index
}

func (c *cluster) restore(s *server, last Entry) {
	c.checks.applied(s, []Entry{last})
	s.applied = last.Index
	c.logf("n%d restores its state from the snapshot at %s", s.id, at(last.Index, last.Term))
	c.serveReads(s)
	s.raft.Applied(s.applied)
}

// startStream records that a peer needs a snapshot. Only one snapshot is in flight to a peer at a time.
func (c *cluster) startStream(s *server, to NodeID) {
	c.seen["snapshots asked for"]++
	if s.manualSend {
		c.logf("n%d is to send n%d a snapshot", s.id, to)
	}
	if !slices.ContainsFunc(s.streams, func(st stream) bool { return st.to == to }) {
		s.streams = append(s.streams, stream{to: to})
	}
}

// sendNext sends the newest snapshot to the next peer that waits for one. It reports whether there was such a
// peer.
func (c *cluster) sendNext(s *server) bool {
	i := slices.IndexFunc(s.streams, func(st stream) bool { return !st.started })
	if i < 0 {
		return false
	}
	st := &s.streams[i]
	if s.raft.role != Leader || len(s.disk.snapshot) == 0 {
		c.endStream(s, st.to)
		return true
	}
	last := s.disk.snapshot[len(s.disk.snapshot)-1]
	st.started, st.term, st.at = true, s.raft.Term(), last.Index
	m := InstallSnapshot{
		Term: st.term, LeaderID: s.id, LastIncludedIndex: last.Index, LastIncludedTerm: last.Term,
		Size: uint64(last.Index), Configuration: AppendConfiguration(nil, s.disk.base.Configuration),
	}
	if c.showSends {
		c.logf("n%d sends n%d %s", s.id, st.to, describe(m))
	}
	c.post(s, Envelope{To: st.to, Message: m})
	return true
}

// endStream reports to a core that a snapshot transfer has finished or failed.
func (c *cluster) endStream(s *server, to NodeID) {
	s.streams = slices.DeleteFunc(s.streams, func(st stream) bool { return st.to == to })
	s.raft.SnapshotSent(to)
}

// receiveForHost handles the messages of a snapshot transfer as a host does. It reports whether it consumed the
// message, so that the core does not get it.
func (c *cluster) receiveForHost(s *server, p *packet) bool {
	switch m := p.Message.(type) {
	case InstallSnapshot:
		if m.Term < s.raft.Term() || m.LastIncludedIndex == 0 {
			return false // from a deposed leader. Hosts drop it, but the core must reject it too
		}
		c.storeSnapshot(s, m)
		reply := InstallSnapshotReply{Term: m.Term, LastIncludedIndex: m.LastIncludedIndex, Offset: m.Size}
		c.post(s, Envelope{To: p.from, Message: reply})
		return false
	case InstallSnapshotReply:
		i := slices.IndexFunc(s.streams, func(st stream) bool {
			return st.to == p.from && st.at == m.LastIncludedIndex && st.term == m.Term
		})
		if i >= 0 {
			c.endStream(s, p.from)
			c.indented(func() { c.settle(s) })
		}
		return true
	}
	return false
}

// storeSnapshot makes a snapshot that has arrived durable, unless there is a newer one.
func (c *cluster) storeSnapshot(s *server, m InstallSnapshot) {
	es := c.checks.snapshot(s, m)
	if len(es) > len(s.disk.snapshot) {
		s.disk.snapshot, s.disk.base = es, baseOf(m)
	}
	c.checks.store(c, s)
}

// snapshot returns the entries that a snapshot covers.
func (k *checks) snapshot(s *server, m InstallSnapshot) []Entry {
	n := m.LastIncludedIndex
	if int(n) > len(k.committed) || k.committed[n-1].entry.Term != m.LastIncludedTerm {
		violate("State Machine Safety",
			"n%d is sent a snapshot at %s, which is not committed", s.id, at(n, m.LastIncludedTerm))
	}
	es := make([]Entry, n)
	for i := range es {
		es[i] = k.committed[i].entry
	}
	return es
}

// compacted checks the first index in a save.
func (k *checks) compacted(s *server, save *Save) {
	switch {
	case save.First == 0 || save.First-1 > Index(len(s.log)):
		violate("compaction", "the log of n%d would start at entry %d, but ends at %d", s.id, save.First, len(s.log))
	case save.First > 1 && s.log[save.First-2].Term != save.BaseTerm:
		violate("compaction", "the log of n%d would start after %s, but has %v there",
			s.id, at(save.First-1, save.BaseTerm), s.log[save.First-2])
	case int(save.First)-1 > len(s.disk.snapshot):
		violate("compaction",
			"the log of n%d would start at %d, but its snapshot ends at %d", s.id, save.First, len(s.disk.snapshot))
	}
}
