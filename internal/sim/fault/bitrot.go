package fault

import (
	"bytes"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// FaultRot flips bits in a member's files, truncates them or deletes them, even during a repair. The member must heal,
// through its scrubber or at its next start: see check/repair.go.
//
// In most runs only one member at a time is corrupt, out of at least three voters. One run in eight (Knobs.Ruin) has no
// such limit, so the last copy of an entry may be lost: see ruin.go.

// corruptionState is the state of a run's corruption injection.
type corruptionState struct {
	journals uint64 // attempts to corrupt a journal
	readsDue int    // upcoming log reads, one of which may be corrupted
	reads    uint64 // attempts to corrupt a log read
}

var corruptionStates = cluster.NewNote[corruptionState]()

// injectCorruption corrupts a member's files or, if the cluster cannot tolerate that, those of another member.
func injectCorruption(w *cluster.World, m *cluster.Member) {
	corruptJournal(w, m)
	corruptEmbedded(w, m)
	corruptSoon(w, m, 30)
}

// StartRot schedules disk corruption in addition to the nemesis's faults, because few moments allow it.
func StartRot(w *cluster.World) {
	if !w.Knobs.Drawn.Has(plan.FaultRot) {
		return
	}
	for range 2 {
		sometime(w, plan.FaultRot, func() { corruptSoon(w, victim(w), 60) })
	}
	sometime(w, plan.FaultRot, func() { corruptionStates.Of(w).readsDue = 60 })
	sometime(w, plan.FaultRot, func() { losePromises(victim(w)) })
}

// corruptSoon corrupts a member's files. If that is not allowed now, it retries each second with a new victim.
func corruptSoon(w *cluster.World, m *cluster.Member, tries int) {
	switch {
	case !w.Chaos || tries == 0:
	case mayCorrupt(m):
		corruptMember(w, m)
	default:
		w.After(time.Second, func() { corruptSoon(w, victim(w), tries-1) })
	}
}

// mayCorrupt reports whether a member's files may be corrupted now.
func mayCorrupt(m *cluster.Member) bool {
	w := m.W
	if m.DiskFailed || m.Shelf != nil || m.Wiped || m.Standing != cluster.IsMember || m.Identity == (host.Identity{}) {
		return false
	}
	return (w.Knobs.Ruin || m.Disk.Rotten || MayLose(w, m)) && w.Hooks.GroupsTolerate(m)
}

// RotOnce corrupts some of a member's files after the fault phase, if the cluster can tolerate that.
func RotOnce(m *cluster.Member) {
	for n := 1 + m.W.Rand.IntN(3); n > 0 && mayCorrupt(m); n-- {
		corruptFiles(m.W, m)
	}
}

// corruptMember corrupts a member's files, and may kill its process and corrupt it again.
func corruptMember(w *cluster.World, m *cluster.Member) {
	if corruptFiles(w, m); m.Up && w.Chance(500) {
		kill(w, m, cluster.Death{Power: w.Chance(500), Keep: w.Rand.Float64()})
	}
	if w.Chance(500) {
		w.After(loop.Between(w.Rand, 0, w.Knobs.ElectionTimeout()), func() { corruptSoon(w, m, 1) })
	}
}

// corruptFiles corrupts one of a member's files, or deletes all files in a directory.
func corruptFiles(w *cluster.World, m *cluster.Member) {
	dir := loop.Pick(w.Rand, cluster.LogDir, cluster.SnapshotsDir, cluster.DataDir)
	if m.Disk.Rotten && w.Chance(300) {
		dir = loop.Pick(w.Rand, cluster.EvidenceDir, cluster.MirrorDir, cluster.DataDir+"/removed")
	}
	names := corruptible(m, dir)
	switch {
	case len(names) == 0:
	case dir != cluster.DataDir && w.Chance(100):
		remove(m, names...)
	default:
		corruptFile(m, loop.Pick(w.Rand, names...))
	}
}

// corruptible returns the files under a directory, except the last copy of anything that no peer can restore.
func corruptible(m *cluster.Member, dir string) []string {
	now, durable := m.Disk.FS.KillClone(), m.Disk.FS.CrashClone(memfs.CrashConfig{})
	summarized := check.HasSummary(m)
	return slices.DeleteFunc(cluster.Files(now, dir), func(name string) bool {
		switch {
		case isSegment(name):
			return !summarized
		case name == cluster.SummaryFile:
			return m.Disk.RottenLog
		case cluster.Twin(name) != "":
			return !check.HasTwin(now, name) || !check.HasTwin(durable, name)
		case path.Dir(name) == cluster.ResultsDir: // it is no part of the repair, and the next clean stop replaces it
			return true
		case isOfCheckpoint(name):
			return !MayLose(m.W, m)
		}
		return strings.HasPrefix(path.Base(name), "summary") && !m.Up // the summary of a WAL that is being rebuilt
	})
}

// corruptFile deletes a file, truncates it, or flips bits in it, mostly at a nonzero byte.
func corruptFile(m *cluster.Member, name string) {
	w, b := m.W, cluster.Contents(m.Disk.FS.KillClone(), name)
	at := w.Rand.IntN(len(b))
	if w.Chance(900) {
		for tries := 0; b[at] == 0 && tries < 1000; tries++ {
			at = w.Rand.IntN(len(b))
		}
	}
	switch {
	case w.Chance(200):
		remove(m, name)
	case w.Chance(250) || isSegment(name) && !m.Up:
		truncate(m, name, int64(loop.Pick(w.Rand, 0, at, at, at-at%cluster.BlockBytes)))
	default:
		flip(m, name, int64(at), min(len(b)-at, loop.Pick(w.Rand, 1, 1, 4, 512, 4096)))
	}
}

// losePromises sometimes corrupts both the WAL and its summary. The member must then ask to be replaced.
func losePromises(m *cluster.Member) {
	w := m.W
	if !w.Chaos || !m.Up || w.Knobs.Groups > 0 || !mayCorrupt(m) || !MayLose(w, m) {
		return
	}
	if !check.HasSummary(m) || w.Chance(700) {
		return
	}
	m.Die(cluster.Death{})
	name, at := check.LastFrame(m.Disk.FS.KillClone())
	truncate(m, name, at)
	flip(m, cluster.SummaryFile, 0, 1)
}

// flipBytes corrupts n bytes. A longer range is zeroed half of the time.
func flipBytes(w *cluster.World, fs *memfs.FS, name string, at int64, n int) {
	b, zero := cluster.Contents(fs.KillClone(), name), n > 4 && w.Chance(500)
	zero = zero && b[at] != 0
	for i := at; i < at+int64(n); i++ {
		mask := byte(1 << w.Rand.IntN(8))
		if n > 4 {
			mask = byte(w.Rand.Uint32())
		}
		if zero {
			mask = b[i]
		}
		if err := fs.Flip(name, i, mask); err != nil {
			w.Fail("Assertion", "failed to corrupt %s: %v", name, err)
		}
	}
}

// corruptJournal may corrupt the journal of a durable state machine, and restart its member.
//
// The state machine finds the end of the intact records by their checksums, and resumes from there, as after a torn
// write. That may be before what it had synced, but nothing else may be wrong. The host relied on the synced state when
// it compacted its log, and must still catch the state machine up, from the log or from the member's own snapshot. That
// needs no other member, so any member may be hit, whatever state the others are in. A state machine that uses small
// snapshots does need the others, so they must have their state.
func corruptJournal(w *cluster.World, m *cluster.Member) {
	if !w.Knobs.Keeps || w.Knobs.Alone.Yes && !MayLose(w, m) {
		return
	}
	run := corruptionStates.Of(w)
	run.journals++
	w.With(w.Stream(plan.OfJournals, uint64(m.ID), run.journals), func() {
		b := cluster.Contents(m.Disk.FS.KillClone(), cluster.JournalFile)
		if len(b) == 0 || m.Shelf != nil {
			return
		}
		at := w.Rand.Int64N(int64(len(b)))
		if err := m.Disk.FS.Flip(cluster.JournalFile, at, byte(1<<w.Rand.IntN(8))); err != nil {
			return
		}
		m.NoteJournalRot()
		m.Logf("has rot in its machine's own journal, at %d of %d bytes", at, len(b))
		if m.Up && w.Chance(500) {
			kill(w, m, cluster.Death{Power: w.Chance(500), Keep: 1})
		}
	})
}

// corruptNextRead may corrupt an entry that a running member is about to read back from its log, to apply it or to send
// it to a lagging follower. Corruption elsewhere is seldom read before the next start, which reads everything.
func corruptNextRead(m *cluster.Member) {
	w, run := m.W, corruptionStates.Of(m.W)
	if run.readsDue == 0 || !w.Chaos || m.Nested || m.Part != host.PartReader && m.Part != host.PartSender {
		return
	}
	run.readsDue--
	if m.Host == nil || !mayCorrupt(m) || !check.HasSummary(m) {
		return
	}
	run.reads++
	w.With(w.Stream(plan.OfRotRead, run.reads, 0), func() {
		from, to := readsNext(m)
		if from <= to && CorruptEntry(m, from+raft.Index(w.Rand.Uint64N(uint64(min(to-from, 3)+1)))) {
			run.readsDue = 0
			w.Reach(record.RotRead)
		}
	})
}

// readsNext estimates which entries are being read: those to be applied, or those that a follower is missing.
func readsNext(m *cluster.Member) (from, to raft.Index) {
	s := m.Group.Status()
	if m.Part == host.PartReader {
		return max(s.AppliedIndex+1, s.FirstIndex), s.CommitIndex
	}
	lagging := s.Peers[:0:0]
	for _, p := range s.Peers {
		if p.NextIndex >= s.FirstIndex && p.NextIndex <= s.LastIndex {
			lagging = append(lagging, p)
		}
	}
	if len(lagging) == 0 {
		return 1, 0
	}
	return lagging[m.W.Rand.IntN(len(lagging))].NextIndex, s.LastIndex
}

// findEntry locates an entry's bytes in a member's log; n is zero if it is not found. If the entry was written more
// than once, it returns the last copy.
func findEntry(m *cluster.Member, i raft.Index) (name string, at int64, n int) {
	fs := m.Disk.FS.KillClone()
	fs.SetCapacity(0)
	l, err := wal.Open(fs.KillClone(), cluster.LogDir, m.LogOptions())
	if err != nil {
		return "", 0, 0
	}
	defer l.Close()
	es, err := l.Entries(cluster.Group, i, i, 1)
	if err != nil || len(es[0].Data) < host.HeaderBytes { // so few bytes could also match elsewhere
		return "", 0, 0
	}
	names, _ := fs.List(cluster.LogDir)
	for _, in := range names {
		in = path.Join(cluster.LogDir, in)
		if last := bytes.LastIndex(cluster.Contents(fs, in), es[0].Data); last >= 0 {
			name, at, n = in, int64(last), len(es[0].Data)
		}
	}
	return name, at, n
}

// corruptPartialSnapshot may corrupt a partially received snapshot when it is synced. The member verifies the complete
// snapshot, discards it if it is corrupt, and receives it again. So any member may be hit.
func corruptPartialSnapshot(m *cluster.Member, name string) {
	if !m.W.Knobs.Drawn.Has(plan.FaultRot) {
		return
	}
	ambushDisk(m, 60, plan.FaultRot, "has rot in what it receives", func() {
		b := cluster.Contents(m.Disk.FS.KillClone(), name)
		if len(b) == 0 {
			return
		}
		at := m.W.Rand.Int64N(int64(len(b)))
		flipBytes(m.W, m.Disk.FS, name, at, 1)
		m.Logf("has rot in %s, at %d of %d bytes", name, at, len(b))
		m.W.Reach(record.RotInPart)
	})
}
