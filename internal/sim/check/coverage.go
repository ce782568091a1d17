package check

import (
	"bytes"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// This file detects the situations that record.Coverage counts. Nothing here fails a run.

// progress tracks what a process has in progress.
type progress struct {
	LedFrom     raft.Index // the first index of its term as leader; zero if it is not the leader
	Repairs     raft.Index // its log was last truncated here; the repair lasts until this is committed
	Restores    raft.Index // its state machine is to be restored from a snapshot at this index
	Receives    bool       // it has a partial snapshot
	LastChunk   bool       // the last chunk of a snapshot has arrived
	HoldsLast   bool       // a scene delays that chunk
	loadedFor   uint64     // the shard step that receives entries that were loaded to be applied
	Transfers   bool       // it is transferring leadership
	configIndex raft.Index // the index of its configuration

	local raft.Index // the index that this incarnation's last local read reflected
}

var Progresses = cluster.NewProcessNote[progress]()

// memberHistory is a member's state across all its incarnations.
type memberHistory struct {
	Shown raft.Index // the highest index that any response has reflected
	// SendsLate is the last index at the time when a scene slowed the member's sender. The sender still sends whatever
	// was queued then.
	SendsLate raft.Index
	// HadSlowRead is set once a scene has blocked a read of the member's log, which pins segments.
	HadSlowRead bool
}

var Pasts = cluster.NewNote[memberHistory]()

// coverEvent records an event that a Raft core reports.
func (c *Checker) coverEvent(m *cluster.Member, e raft.Event) {
	w := c.W
	switch e.Kind {
	case raft.EventCandidate:
		if c.candidates[e.Term] != 0 && c.candidates[e.Term] != m.ID {
			w.Reach(record.SplitVote)
		}
		c.candidates[e.Term] = m.ID
	case raft.EventLeader:
		Progresses.Of(m).LedFrom = m.Disk.Durable.Last() + 1
		for _, o := range w.Members {
			w.ReachIf(record.TwoLeaders, o != m && o.Up && o.Group != nil && o.Group.Status().Role == raft.Leader)
		}
	case raft.EventFollower:
		w.ReachIf(record.NeverCommitted, Progresses.Of(m).LedFrom > m.Commit)
		Progresses.Of(m).LedFrom, Progresses.Of(m).Transfers, Progresses.Of(m).Receives = 0, false, false
	case raft.EventVoted:
		w.ReachIf(record.VotesAgain, m.Recycled && m.Shelf == nil)
	case raft.EventTruncated:
		Progresses.Of(m).Repairs = e.Index
	case raft.EventInstalled:
		coverInstall(m, e.Index)
		Progresses.Of(m).Restores, Progresses.Of(m).Receives, Progresses.Of(m).LastChunk = e.Index, false, false
	case raft.EventConfiguration:
		w.ReachIf(record.ConfigurationBack, e.Index < Progresses.Of(m).configIndex)
		Progresses.Of(m).configIndex = e.Index
	case raft.EventTransfer:
		Progresses.Of(m).Transfers = true
		if m.Group != nil {
			s := m.Group.Status()
			i := slices.IndexFunc(s.Peers, func(p raft.PeerStatus) bool { return p.ID == e.Node })
			w.ReachIf(record.TransferToLaggard, i >= 0 && s.Peers[i].MatchIndex < s.LastIndex)
		}
	case raft.EventTransferEnded:
		Progresses.Of(m).Transfers = false
	case raft.EventStalled:
		w.ReachIf(record.LeaderStalls, m.Group != nil && m.Group.Status().Role == raft.Leader)
	}
}

// CoverStep records that a component is about to be stepped.
func CoverStep(m *cluster.Member, p host.Part) {
	if p == host.PartReader {
		Progresses.Of(m).loadedFor = m.StepsShard + 1
	}
}

// CoverArrival records a message that is about to be delivered. It never drops the message.
func CoverArrival(m *cluster.Member, sent cluster.Packet, msg raft.Message) bool {
	c := CheckerOf(m.W)
	c.W.ReachIf(record.StaleMessage, sent.At < m.Started)
	if in, ok := msg.(raft.InstallSnapshot); ok && m.Group != nil && in.Size > 0 {
		s := m.Group.Status()
		size, end := extent(&in)
		Progresses.Of(m).LastChunk = end >= size
		c.W.ReachIf(record.InstallStale, in.Term < s.Term)
		c.W.ReachIf(record.InstallFirstWord, in.Term > s.Term && Progresses.Of(m).LastChunk)
		c.W.ReachIf(record.InstallBeforeTail, Progresses.Of(m).LastChunk && c.hasConflictAfter(m, &in))
		c.W.ReachIf(record.InstallOld, in.Term == s.Term && in.LastIncludedIndex <= s.CommitIndex)
	}
	return false
}

// hasConflictAfter reports whether a member has a snapshot's last entry, followed by entries that conflict with the log
// of the leader that sent the snapshot.
func (c *Checker) hasConflictAfter(m *cluster.Member, in *raft.InstallSnapshot) bool {
	log := &m.Disk.Durable
	i, hasLast := log.Last(), log.At(in.LastIncludedIndex).Term == in.LastIncludedTerm
	return i > in.LastIncludedIndex && hasLast && c.Logs[in.Term][i] != log.At(i).Term
}

// coverInstall records that a snapshot up to i replaces the log.
func coverInstall(m *cluster.Member, i raft.Index) {
	s := m.Group.Status() // the status before the installation
	saves := s.DurableIndex < s.LastIndex && !m.Host.Idle(host.PartWriter)
	m.W.ReachIf(record.InstallOverSaves, s.LastIndex > i && saves)
	m.W.ReachIf(record.InstallOverLoad, Progresses.Of(m).loadedFor == m.StepsShard)
}

// coverSave records how a save changes the existing log.
func (c *Checker) coverSave(m *cluster.Member, g *cluster.Image, s *wal.Save) {
	w, d := c.W, &m.Disk
	if s.Reset {
		w.ReachIf(record.InstallOverTail, g.Last() >= s.First)
		d.Rolls = d.Rolls[:0]
	}
	if len(s.Entries) == 0 {
		return
	}
	first := s.Entries[0].Index
	if !s.Reset && first <= g.Last() {
		terms, rolls := g.At(first).Term != g.At(g.Last()).Term, false
		for len(d.Rolls) > 0 && d.Rolls[len(d.Rolls)-1] >= first {
			rolls = rolls || d.Rolls[len(d.Rolls)-1] > first
			d.Rolls = d.Rolls[:len(d.Rolls)-1]
		}
		w.Reach(record.Truncates)
		w.ReachIf(record.TruncatesTerms, terms)
		w.ReachIf(record.TruncatesSegments, rolls)
		w.ReachIf(record.TruncatesBoth, terms && rolls)
		for i := first; i <= g.Last(); i++ {
			if !c.onQuorum(i, g.At(i).Term) {
				break
			}
			w.ReachIf(record.FigureD, i > c.CommittedTo())
		}
	}
	if d.Writes > 1 { // the save started a segment, so the header and the restated state were written first
		d.Rolls, d.Writes = append(d.Rolls, first), 0
	}
}

// onQuorum reports whether the entry with that term at i is durable on a quorum of the last committed configuration.
func (c *Checker) onQuorum(i raft.Index, term raft.Term) bool {
	_, cfg := c.CommittedConfiguration(c.CommittedTo())
	return cluster.Enough(cfg, func(id raft.NodeID) bool { return c.W.Member(id).Disk.Durable.At(i).Term == term })
}

// coverAcknowledged records the acknowledgment of an entry from an earlier term, which the leader must not count.
func (c *Checker) coverAcknowledged(term raft.Term, i raft.Index) {
	if i > c.CommittedTo() && c.Logs[term][i] < term {
		c.W.ReachIf(record.FigureC, c.onQuorum(i, c.Logs[term][i]))
	}
}

// coverConfiguration records that a configuration is committed.
func (c *Checker) coverConfiguration(cfg raft.Configuration, by raft.NodeID) {
	w, was := c.W, c.Configurations.lastCommitted
	if was.Joint() && !cfg.Joint() {
		w.ReachIf(record.JointByAnother, c.Configurations.lastBy != by)
		w.ReachIf(record.LeaderLeaves, !cfg.IsVoter(by))
	}
	for _, m := range cfg.Members {
		before, _ := was.Member(m.ID)
		w.ReachIf(record.Promotes, m.Suffrage == raft.Voter && before.Suffrage == raft.Learner)
	}
	c.Configurations.lastCommitted, c.Configurations.lastBy = cfg, by
}

// CoverDeath records that a process is about to die.
func CoverDeath(m *cluster.Member, d cluster.Death) {
	w := m.W
	for i := range m.Disk.Saving {
		s := &m.Disk.Saving[i]
		w.ReachIf(record.DiesTruncating, !s.Reset && len(s.Entries) > 0 && s.Entries[0].Index <= m.Disk.Durable.Last())
		w.ReachIf(record.DiesResetting, s.Reset)
	}
	if m.Group != nil {
		s := m.Group.Status()
		w.ReachIf(record.JointOrphaned, s.Role == raft.Leader && s.Configuration.Joint())
	}
	up := 0
	for _, o := range w.Members {
		up += cluster.Bit(o.Up && o != m)
	}
	w.ReachIf(record.AllDown, up == 0 && len(w.Members) > 1)
}

// CoverTorn detects torn writes, by comparing the log after a power loss with what was written.
func CoverTorn(m *cluster.Member, before *memfs.FS, d cluster.Death) {
	if len(m.Disk.Saving) == 0 || d.Keep == 0 || d.Keep == 1 {
		return
	}
	wrote, synced, got := before.KillClone(), before.CrashClone(memfs.CrashConfig{}), m.Disk.FS.KillClone()
	names, err := wrote.List(cluster.LogDir)
	if err != nil {
		return
	}
	for _, name := range names {
		name = cluster.LogDir + "/" + name
		if strings.HasSuffix(name, ".tmp") {
			continue
		}
		a, b, c := cluster.Contents(wrote, name), cluster.Contents(synced, name), cluster.Contents(got, name)
		lost := false
		const sector = 512
		for at := 0; at+sector <= min(len(a), len(b), len(c)); at += sector {
			full, none, is := a[at:at+sector], b[at:at+sector], c[at:at+sector]
			if bytes.Equal(full, none) {
				continue
			}
			if !bytes.Equal(is, full) {
				m.W.ReachIf(record.TornTail, !lost)
				lost = true
			} else if lost {
				m.W.Reach(record.TornHole)
				return
			}
		}
	}
}
