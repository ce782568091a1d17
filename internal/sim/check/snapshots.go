package check

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"io"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// Snapshots have two invariants. A member's newest durable snapshot must cover every entry that its log has compacted.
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
			c.W.Fail("Snapshot Durable", "n%d's newest durable snapshot went back from %d to %d",
				m.ID, k.Newest.Index, newest.Index)
		}
		if newest.Index > k.Newest.Index {
			m.Logf("has a durable snapshot at %d", newest.Index)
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
		c.W.Fail("Snapshot Durable", "a crash would leave n%d with a corrupt snapshot: %v", m.ID, err)
	}
	if !ok || err != nil {
		return snapshot.Meta{}
	}
	c.checkSnapshot(m, store, meta)
	return meta
}

// emptyConfigurationBytes is the encoded size of the empty configuration that a joining server starts with.
var emptyConfigurationBytes = len(raft.AppendConfiguration(nil, raft.Configuration{}))

// checkSnapshot checks that a snapshot is the state after the committed entry of its index and term.
func (c *Checker) checkSnapshot(m *cluster.Member, store *snapshot.Store, meta snapshot.Meta) {
	if meta.Index > c.CommittedTo() || c.Committed[meta.Index-1].term != meta.Term {
		c.W.Fail("Snapshot State", "n%d has a snapshot at %d (t%d), which is not committed",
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
		c.checkSmallSnapshot(m, meta, b)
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
		c.W.Fail("Backup", "n%d's backup is at entry %d of term %d, which is not committed", m.ID, r.Index, r.Term)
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

// checkSmallSnapshot checks that a small snapshot has the index and term of the last command that it covers.
func (c *Checker) checkSmallSnapshot(m *cluster.Member, meta snapshot.Meta, b []byte) {
	i, t := raft.Index(binary.LittleEndian.Uint64(b)), raft.Term(binary.LittleEndian.Uint64(b[8:]))
	if at, _ := c.stateAt(meta.Index); i != at || i > 0 && c.Committed[i-1].term != t {
		c.W.Fail("Snapshot State", "n%d's small snapshot at %d records that its state machine was at entry %d, "+
			"term %d, but the last command is at %d", m.ID, meta.Index, i, t, at)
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
		c.W.Fail("Snapshot State", "n%d's snapshot at %d has configuration %s, but %s is committed there (%v)",
			m.ID, meta.Index, record.DescribeConfiguration(has), record.DescribeConfiguration(cfg), err)
	}
}

// checkFirstIndex checks and records a save that sets the first index of a member's log.
func (c *Checker) checkFirstIndex(m *cluster.Member, g *cluster.Image, s *wal.Save) {
	first := max(s.First, 1)
	switch newest := c.SnapshotOf(m); {
	case first < g.First:
		c.W.Fail("Compaction", "n%d's first index goes back from %d to %d", m.ID, g.First, first)
	// After corruption, the snapshot that allowed this compaction may be unreadable.
	case first > g.First && first-1 > newest.Index && !m.Disk.Rotten:
		c.W.Fail("Compaction", "n%d compacts its log to first index %d, but its newest durable snapshot is at %d",
			m.ID, first, newest.Index)
	case first > g.First && c.CommittedEntry(first-1).Term != s.BaseTerm:
		c.W.Fail("Compaction", "n%d compacts its log up to entry %d of term %d, but the committed one has term %d",
			m.ID, first-1, s.BaseTerm, c.CommittedEntry(first-1).Term)
	default:
		if first > g.First {
			c.W.Report.Compactions++
		}
		setFirstIndex(g, c, first, s.BaseTerm, s.Reset)
	}
}

// setFirstIndex sets an image's first index. With reset, it also discards all later entries. Earlier entries were
// committed, and stay in the image.
func setFirstIndex(g *cluster.Image, c *Checker, first raft.Index, base raft.Term, reset bool) {
	if reset {
		g.Entries = g.Entries[:0:0]
		for i := raft.Index(1); i < first; i++ {
			g.Entries = append(g.Entries, c.CommittedEntry(i))
		}
	}
	g.First, g.Base = first, base
}

// recoverImage does to an image what startup does to the log: if the log does not contain the newest snapshot's last
// entry, the snapshot replaces the log.
func recoverImage(g *cluster.Image, c *Checker, s snapshot.Meta) {
	if s.Index == 0 || g.At(s.Index).Term == s.Term && s.Index >= g.First-1 {
		return
	}
	if g.HardState.CurrentTerm < s.Term {
		g.HardState = raft.HardState{CurrentTerm: s.Term}
	}
	setFirstIndex(g, c, s.Index+1, s.Term, true)
	c.W.Report.ResetsAtStart++
	c.W.Reach(record.StartsBetween)
}

// streamKey identifies the transfer of one snapshot to one member in one term.
type streamKey struct {
	term raft.Term
	to   raft.NodeID
	at   entryID
}

// sizeKey returns the key for a snapshot's size. All snapshots at an index have the same size, unless their bytes may
// differ between members. Then only those that one leader sends are comparable.
func (c *Checker) sizeKey(t raft.Term, at entryID) streamKey {
	if c.W.Embedder == nil && !c.repliesMayDiffer() {
		t = 0
	}
	return streamKey{term: t, at: at}
}

// checkChunk checks a snapshot chunk as it is sent.
func (c *Checker) checkChunk(m *cluster.Member, to raft.NodeID, msg *raft.InstallSnapshot) {
	c.W.Report.Chunks++
	was := c.Leaders[msg.Term]
	toLeader := msg.LeaderID == to && was.Member == to // the leader lost its state and requested a snapshot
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
	at := entryID{msg.LastIncludedIndex, msg.LastIncludedTerm}
	s := c.SnapshotOf(m)
	// These members may send a temporary outgoing snapshot, which does not survive a crash. If it replaces a compressed
	// one that was rejected, its size differs too.
	compresses := c.W.Knobs.Compaction.Compress
	temporary := m.Machine.HasKeepsAlone() || compresses
	if s.Index < at.index && !temporary || c.CommittedEntry(at.index).Term != at.term {
		c.W.Fail("Snapshot Durable", "n%d sends a snapshot at %d (t%d), but its newest durable one is at %d",
			m.ID, at.index, at.term, s.Index)
	}
	key := streamKey{msg.Term, to, at}
	size, end := extent(msg)
	if c.sizes[key] = size; size == msg.Size { // the bytes of a checkpoint differ between members
		sizeKey := c.sizeKey(msg.Term, at)
		if other, ok := c.sizes[sizeKey]; ok && other != size && !compresses {
			c.W.Fail("Snapshot State", "the snapshot at %d has %d bytes on n%d, but %d on another member",
				at.index, size, m.ID, other)
		}
		c.sizes[sizeKey] = size
	}
	if _, ok := c.streams[key]; !ok {
		c.W.Report.Streams++
		c.checkLogRetained(m, c.W.Member(to), msg.Term)
		alone := c.W.Knobs.Keeps && c.W.Knobs.Alone.Yes && c.W.Now >= c.W.Knobs.Alone.From
		c.retained[key] = alone && !toLeader && at.index+1 >= m.Disk.Durable.First
		lags := at.index+1 < m.Disk.Durable.First && at.index > Pasts.Of(m).SendsLate
		if lags && c.W.Knobs.Compaction.BytesPerSecond == 0 {
			c.W.Fail("Compaction", "n%d starts to send the snapshot at %d, but its first index is %d",
				m.ID, at.index, m.Disk.Durable.First)
		}
	}
	c.streams[key] = max(c.streams[key], end)
}

// extent returns the size of the snapshot or checkpoint that a chunk belongs to, and the chunk's end offset.
func extent(msg *raft.InstallSnapshot) (size, end uint64) {
	if size, end = msg.Size&^checkpoint.SizeFlag, msg.Offset+uint64(len(msg.Data)); size != msg.Size {
		end -= checkpoint.IDBytes
	}
	return size, end
}

// checkLogRetained checks that a leader retains the log after a snapshot that it sent, so that the receiver needs no
// second snapshot. This applies, up to a size limit, if the state machine was using small snapshots when the first
// chunk was sent.
func (c *Checker) checkLogRetained(m, to *cluster.Member, t raft.Term) {
	k := &c.W.Knobs
	i, ok := c.installed[ballot{to.ID, to.Identity.Incarnation, t}]
	if m.Disk.MayReport { // a repair compacts unreadable entries
		return
	}
	if !ok || cluster.HadRot(to) || k.Compaction.SharedTimes > 0 { // a shared WAL's size limit takes precedence
		return
	}
	if m.Group.Status().FirstIndex <= i+1 { // it has the entries, but may not know that the snapshot was installed
		return
	}
	entryBytesMax := int64(k.ValueBytes + 200)
	if since := int64(m.Disk.Durable.Last()-i) * entryBytesMax; since < max(k.Compaction.LogBytes, k.Alone.StateBytes) {
		c.W.Fail("Compaction", "n%d sent n%d the snapshot at %d, but has compacted the entries after it, "+
			"at most %d bytes of log", m.ID, to.ID, i, since)
	}
}

// checkChunkReply checks how much of a snapshot a member reports to have received.
func (c *Checker) checkChunkReply(m *cluster.Member, to raft.NodeID, msg *raft.InstallSnapshotReply) {
	if msg.LastIncludedIndex > raft.UnknownIndex { // a probe for checkpoints, or a request for lost entries
		return
	}
	dirStates.Of(m).received = true
	last := entryID{msg.LastIncludedIndex, c.CommittedEntry(msg.LastIncludedIndex).Term}
	size := cmp.Or(c.sizes[streamKey{msg.Term, m.ID, last}], c.sizes[c.sizeKey(msg.Term, last)])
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
			c.W.Fail("Durable First", "n%d acknowledges the whole snapshot at %d, but its newest durable one is at %d",
				m.ID, key.at.index, s.Index)
		}
		if c.retained[key] && msg.Offset >= c.sizes[key] {
			c.installed[ballot{m.ID, m.Identity.Incarnation, key.term}] = key.at.index
		}
		return
	}
}
