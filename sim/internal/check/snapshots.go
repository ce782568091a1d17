package check

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"io"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/record"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/vfs/memfs"
	"github.com/balsa-raft/balsa/wal"
)

// Two things are checked of snapshots. Whatever a member's log has dropped must be in its newest durable snapshot.
// And every snapshot, whichever member wrote it, must have the state that all members have at its index.

// SnapshotOf returns the newest snapshot that a crash would leave on a member's disk, after checking it.
func (c *Checker) SnapshotOf(m *cluster.Member) snapshot.Meta {
	if k := &m.Disk.Kept; k.Stale {
		k.Stale = false
		newest := c.readSnapshot(m, m.Disk.FS.CrashClone(memfs.CrashConfig{}))
		if m.Disk.Rotten && newest.Index < k.Newest.Index { // it was there before the corruption
			newest = k.Newest
		}
		if newest.Index < k.Newest.Index && !m.Disk.Removing {
			c.W.Fail("Snapshot Durable", "n%d's newest durable snapshot was at %d, and is now at %d",
				m.ID, k.Newest.Index, newest.Index)
		}
		if newest.Index > k.Newest.Index {
			m.Tell("has a durable snapshot at %d", newest.Index)
		}
		k.Newest = newest
	}
	return m.Disk.Kept.Newest
}

// readSnapshot returns the newest snapshot on a disk, after checking it.
func (c *Checker) readSnapshot(m *cluster.Member, fs *memfs.FS) snapshot.Meta {
	store, err := OpenSnapshots(fs)
	if err != nil {
		c.W.Fail("Snapshot Durable", "n%d's snapshots cannot be read after a crash: %v", m.ID, err)
		return snapshot.Meta{}
	}
	meta, ok, err := store.Latest(cluster.Group)
	if m.Disk.Rotten {
		return meta
	}
	if err != nil {
		c.W.Fail("Snapshot Durable", "a crash would leave n%d with a damaged snapshot: %v", m.ID, err)
	}
	if !ok || err != nil {
		return snapshot.Meta{}
	}
	c.checkSnapshot(m, store, meta)
	return meta
}

// emptyConfigurationBytes is the size of the configuration of a server that joins and has been told nothing yet.
var emptyConfigurationBytes = len(raft.AppendConfiguration(nil, raft.Configuration{}))

// checkSnapshot checks that a snapshot is the state after the committed entry of its index and term.
func (c *Checker) checkSnapshot(m *cluster.Member, store *snapshot.Store, meta snapshot.Meta) {
	if meta.Index > c.CommittedTo() || c.Committed[meta.Index-1].term != meta.Term {
		c.W.Fail("Snapshot State", "n%d has a snapshot at %d (t%d), and that is not committed",
			m.ID, meta.Index, meta.Term)
		return
	}
	c.checkSnapshotMembers(m, meta)
	r, err := store.Read(meta)
	if err != nil {
		c.W.Fail("Snapshot Durable", "n%d's snapshot at %d cannot be read: %v", m.ID, meta.Index, err)
		return
	}
	defer r.Close()
	table, err := host.ReadSessionTable(r)
	if err != nil {
		c.W.Fail("Snapshot Durable", "n%d's snapshot at %d: %v", m.ID, meta.Index, err)
		return
	}
	c.SessionsAt(m, meta.Index, table)
	b, err := io.ReadAll(r)
	if err == nil && meta.Small && len(b) == 16 {
		c.checkPlace(m, meta, b)
		return
	}
	if err != nil || len(b) < 16 {
		c.W.Fail("Snapshot Durable", "n%d's snapshot at %d cannot be read, after %d bytes: %v",
			m.ID, meta.Index, len(b), err)
		return
	}
	applied, state := raft.Index(binary.LittleEndian.Uint64(b)), binary.LittleEndian.Uint64(b[8:])
	c.checkState(m, "the snapshot of", meta.Index, applied, state)
}

// CheckBackup checks that a backup that a member has written is the state after the entry that it names.
func (c *Checker) CheckBackup(m *cluster.Member, backup []byte) {
	r, err := host.ReadBackup(bytes.NewReader(backup))
	if err != nil {
		c.W.Fail("Backup", "n%d's backup cannot be read: %v", m.ID, err)
		return
	}
	if c.CommittedEntry(r.Index).Term != r.Term {
		c.W.Fail("Backup", "n%d's backup is of entry %d, term %d, and that is not committed", m.ID, r.Index, r.Term)
	}
	table, err := host.ReadSessionTable(r)
	b := make([]byte, 16)
	if err == nil {
		_, err = io.ReadFull(r, b)
	}
	if err != nil {
		c.W.Fail("Backup", "n%d's backup of entry %d cannot be read: %v", m.ID, r.Index, err)
		return
	}
	c.SessionsAt(m, r.Index, table)
	applied, state := raft.Index(binary.LittleEndian.Uint64(b)), binary.LittleEndian.Uint64(b[8:])
	c.checkState(m, "the backup of", r.Index, applied, state)
}

// checkPlace checks that a small snapshot has the position of the last command before it.
func (c *Checker) checkPlace(m *cluster.Member, meta snapshot.Meta, b []byte) {
	i, t := raft.Index(binary.LittleEndian.Uint64(b)), raft.Term(binary.LittleEndian.Uint64(b[8:]))
	if at, _ := c.stateAt(meta.Index); i != at || i > 0 && c.Committed[i-1].term != t {
		c.W.Fail("Snapshot State", "n%d's small snapshot at %d says that its machine had the state of entry %d, "+
			"term %d, and the last command is at %d", m.ID, meta.Index, i, t, at)
	}
}

// checkSnapshotMembers checks that a snapshot has the configuration that is committed at its index.
func (c *Checker) checkSnapshotMembers(m *cluster.Member, meta snapshot.Meta) {
	if m.Joins && len(meta.Configuration) <= emptyConfigurationBytes {
		return
	}
	_, cfg := c.CommittedConfiguration(meta.Index)
	if want := raft.AppendConfiguration(nil, cfg); !bytes.Equal(meta.Configuration, want) {
		has, err := raft.DecodeConfiguration(meta.Configuration)
		c.W.Fail("Snapshot State", "n%d's snapshot at %d has the configuration %s, and %s is committed there (%v)",
			m.ID, meta.Index, record.DescribeConfiguration(has), record.DescribeConfiguration(cfg), err)
	}
}

// begins records that a member's log is to begin after entry First-1 of a save.
func (c *Checker) begins(m *cluster.Member, g *cluster.Image, s *wal.Save) {
	first := max(s.First, 1)
	switch newest := c.SnapshotOf(m); {
	case first < g.First:
		c.W.Fail("Compaction", "n%d's log begins with entry %d, and is to begin with %d", m.ID, g.First, first)
	// with corruption, that snapshot may be corrupt by now
	case first > g.First && first-1 > newest.Index && !m.Disk.Rotten:
		c.W.Fail("Compaction", "n%d's log is to begin with entry %d, and its newest durable snapshot is at %d",
			m.ID, first, newest.Index)
	case first > g.First && c.CommittedEntry(first-1).Term != s.BaseTerm:
		c.W.Fail("Compaction", "n%d's log is to begin behind entry %d of term %d, where one of term %d is committed",
			m.ID, first-1, s.BaseTerm, c.CommittedEntry(first-1).Term)
	default:
		if first > g.First {
			c.W.Report.Compactions++
		}
		begin(g, c, first, s.BaseTerm, s.Reset)
	}
}

// begin lets an image begin with entry first. With reset it forgets all later entries, too. Earlier entries were
// committed, and stay in the image.
func begin(g *cluster.Image, c *Checker, first raft.Index, base raft.Term, reset bool) {
	if reset {
		g.Entries = g.Entries[:0:0]
		for i := raft.Index(1); i < first; i++ {
			g.Entries = append(g.Entries, c.CommittedEntry(i))
		}
	}
	g.First, g.Base = first, base
}

// resume does to an image what a member does to its log when it starts: if the log does not have the last entry of
// the newest snapshot, the snapshot replaces the log.
func resume(g *cluster.Image, c *Checker, s snapshot.Meta) {
	if s.Index == 0 || g.At(s.Index).Term == s.Term && s.Index >= g.First-1 {
		return
	}
	if g.HardState.CurrentTerm < s.Term {
		g.HardState = raft.HardState{CurrentTerm: s.Term}
	}
	begin(g, c, s.Index+1, s.Term, true)
	c.W.Report.ResetsAtStart++
	c.W.Reach(record.StartsBetween)
}

// streamed is a leader's sending of one snapshot to one member.
type streamed struct {
	term raft.Term
	to   raft.NodeID
	at   place
}

// sized returns the key of a snapshot's size. All snapshots at an index have the same size, unless members may
// have other bytes there. Then only those that one leader sends can be compared.
func (c *Checker) sized(t raft.Term, at place) streamed {
	if c.W.Embedder == nil && !c.repliesMayDiffer() {
		t = 0
	}
	return streamed{term: t, at: at}
}

// chunk records a part of a snapshot at the moment that it leaves its sender.
func (c *Checker) chunk(m *cluster.Member, to raft.NodeID, msg *raft.InstallSnapshot) {
	c.W.Report.Chunks++
	was := c.Leaders[msg.Term]
	toLeader := msg.LeaderID == to && was.Member == to // which has lost its state, and has asked for it
	if !toLeader {
		c.checkVote(m, msg.Term, m.ID, "leads term")
	}
	if !toLeader && (was.Member != m.ID || was.incarnation != m.Incarnation) {
		c.W.Fail("Election Safety", "n%d sends InstallSnapshot in term %d, which it was not elected to lead",
			m.ID, msg.Term)
		return
	}
	if msg.LastIncludedIndex == checkpoint.ProbeIndex {
		return
	}
	at := place{msg.LastIncludedIndex, msg.LastIncludedTerm}
	s := c.SnapshotOf(m)
	// These members may send an outgoing snapshot, which a crash takes away. If it replaces a rejected compressed
	// one, its size differs too.
	compresses := c.W.Knobs.Compaction.Compress
	offered := m.Machine.IsSoleKeeper() || compresses
	if s.Index < at.index && !offered || c.CommittedEntry(at.index).Term != at.term {
		c.W.Fail("Snapshot Durable", "n%d sends a snapshot at %d (t%d), and its newest durable one is at %d",
			m.ID, at.index, at.term, s.Index)
	}
	key := streamed{msg.Term, to, at}
	size, end := extent(msg)
	if c.sizes[key] = size; size == msg.Size { // the bytes of a checkpoint differ between members
		sized := c.sized(msg.Term, at)
		if other, ok := c.sizes[sized]; ok && other != size && !compresses {
			c.W.Fail("Snapshot State", "the snapshot at %d has %d bytes on n%d, and %d elsewhere",
				at.index, size, m.ID, other)
		}
		c.sizes[sized] = size
	}
	if _, ok := c.streams[key]; !ok {
		c.W.Report.Streams++
		c.checkSpared(m, c.W.Member(to), msg.Term)
		alone := c.W.Knobs.Keeps && c.W.Knobs.Alone.Yes && c.W.Now >= c.W.Knobs.Alone.From
		c.spared[key] = alone && !toLeader && at.index+1 >= m.Disk.Durable.First
		lags := at.index+1 < m.Disk.Durable.First && at.index > Pasts.Of(m).SendsLate
		if lags && c.W.Knobs.Compaction.BytesPerSecond == 0 {
			c.W.Fail("Compaction", "n%d begins to send the snapshot at %d, and its log begins with entry %d",
				m.ID, at.index, m.Disk.Durable.First)
		}
	}
	c.streams[key] = max(c.streams[key], end)
}

// extent returns the size of the snapshot or checkpoint that a chunk belongs to, and where in it the chunk ends.
func extent(msg *raft.InstallSnapshot) (size, end uint64) {
	if size, end = msg.Size&^checkpoint.SizeFlag, msg.Offset+uint64(len(msg.Data)); size != msg.Size {
		end -= checkpoint.IDBytes
	}
	return size, end
}

// checkSpared checks that a member that a leader has sent a snapshot finds what comes after it in the leader's log, and
// is sent no other one. If the state machine wanted no copy of its state when the first chunk was sent, the log is kept
// for such a member, up to a limit.
func (c *Checker) checkSpared(m, to *cluster.Member, t raft.Term) {
	k := &c.W.Knobs
	i, ok := c.filled[ballot{to.ID, to.Identity.Incarnation, t}]
	if m.Disk.MayReport { // a repair compacts unreadable entries
		return
	}
	if !ok || cluster.HadRot(to) || k.Compaction.SharedTimes > 0 { // the bound of a shared WAL comes first
		return
	}
	entryBytesMax := int64(k.ValueBytes + 200)
	if since := int64(m.Disk.Durable.Last()-i) * entryBytesMax; since < max(k.Compaction.LogBytes, k.Alone.StateBytes) {
		c.W.Fail("Compaction", "n%d has sent n%d the snapshot at %d, and has forgotten what comes after it, "+
			"%d bytes of log at most", m.ID, to.ID, i, since)
	}
}

// received records how much of a snapshot a member says to have.
func (c *Checker) received(m *cluster.Member, to raft.NodeID, msg *raft.InstallSnapshotReply) {
	if msg.LastIncludedIndex > raft.UnknownIndex { // a probe for checkpoints, or a request for lost entries
		return
	}
	tidies.Of(m).received = true
	last := place{msg.LastIncludedIndex, c.CommittedEntry(msg.LastIncludedIndex).Term}
	size := cmp.Or(c.sizes[streamed{msg.Term, m.ID, last}], c.sizes[c.sized(msg.Term, last)])
	Progresses.Of(m).Receives = msg.Offset < size
	for key, sent := range c.streams {
		if key.term != msg.Term || key.to != m.ID || key.at.index != msg.LastIncludedIndex {
			continue
		}
		if msg.Offset > sent {
			c.W.Report.StreamsResumed++
			c.W.Reach(record.StreamResumed)
			c.streams[key] = msg.Offset
		}
		if s := c.SnapshotOf(m); msg.Offset >= c.sizes[key] && s.Index < key.at.index {
			c.W.Fail("Durable First", "n%d says to have the whole snapshot at %d, and its newest durable one is at %d",
				m.ID, key.at.index, s.Index)
		}
		if c.spared[key] && msg.Offset >= c.sizes[key] {
			c.filled[ballot{m.ID, m.Identity.Incarnation, key.term}] = key.at.index
		}
		return
	}
}
