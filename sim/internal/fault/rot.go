package fault

import (
	"bytes"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
	"github.com/balsa-raft/balsa/vfs/memfs"
	"github.com/balsa-raft/balsa/wal"
)

// Rot flips bits in a member's files, truncates them or deletes them, also during a repair. The member must
// heal, through its scrubber or at its next start: see check/repair.go.
//
// In most runs one member at a time is corrupt, of at least three voters. In one run of eight (Knobs.Ruin) there is no
// such bound, so the last copy of an entry may be lost: see ruin.go.

// rotting is how far the rot of a run has come.
type rotting struct {
	journals uint64 // that were to rot
	readsDue int    // of the next reads of a log, those in which one may find rot
	reads    uint64 // of a log that might have found rot
}

var rottings = cluster.NewNote[rotting]()

// harmRot corrupts some bytes of a member's files; or, if m may not lose them, of the next member that may.
func harmRot(w *cluster.World, m *cluster.Member) {
	rotJournal(w, m)
	rotEmbedded(w, m)
	rotSoon(w, m, 30)
}

// BeginRot has some member suffer disk corruption, beside those that the nemesis chooses: there are not many moments at
// which one may.
func BeginRot(w *cluster.World) {
	if !w.Knobs.Drawn.Has(plan.FaultRot) {
		return
	}
	for range 2 {
		sometime(w, plan.FaultRot, func() { rotSoon(w, victim(w), 60) })
	}
	sometime(w, plan.FaultRot, func() { rottings.Of(w).readsDue = 60 })
	sometime(w, plan.FaultRot, func() { losePromises(victim(w)) })
}

// rotSoon corrupts a member's files; or tries again each second with another victim, if this one may not lose them.
func rotSoon(w *cluster.World, m *cluster.Member, tries int) {
	switch {
	case !w.Chaos || tries == 0:
	case mayRot(m):
		rot(w, m)
	default:
		w.After(time.Second, func() { rotSoon(w, victim(w), tries-1) })
	}
}

// mayRot reports whether a member's files may be corrupted now.
func mayRot(m *cluster.Member) bool {
	w := m.W
	if m.DiskFailed || m.Shelf != nil || m.Wiped || m.Standing != cluster.IsMember || m.Identity == (host.Identity{}) {
		return false
	}
	return (w.Knobs.Ruin || m.Disk.Rotten || MayLose(w, m)) && w.Hooks.GroupsTolerate(m)
}

// RotOnce corrupts some files of a member after faults have ended, if the others can do without them.
func RotOnce(m *cluster.Member) {
	for n := 1 + m.W.Rand.IntN(3); n > 0 && mayRot(m); n-- {
		rotFiles(m.W, m)
	}
}

// rot corrupts a member's files, and may end its process and corrupt it again.
func rot(w *cluster.World, m *cluster.Member) {
	if rotFiles(w, m); m.Up && w.Chance(500) {
		kill(w, m, cluster.Death{Power: w.Chance(500), Keep: w.Rand.Float64()})
	}
	if w.Chance(500) {
		w.After(loop.Between(w.Rand, 0, w.Knobs.ElectionTimeout()), func() { rotSoon(w, m, 1) })
	}
}

// rotFiles corrupts one of a member's files, or deletes all in a directory.
func rotFiles(w *cluster.World, m *cluster.Member) {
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
		rotFile(m, loop.Pick(w.Rand, names...))
	}
}

// corruptible returns the files under a directory, except the last record of something that no peer can restore.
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
		case isOfCheckpoint(name):
			return !MayLose(m.W, m)
		}
		return strings.HasPrefix(path.Base(name), "summary") && !m.Up // that of a WAL that is being rebuilt
	})
}

// rotFile deletes a file, or truncates it or flips bits, mostly where it is not zero.
func rotFile(m *cluster.Member, name string) {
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
	if !w.Chaos || !m.Up || w.Knobs.Groups > 0 || !mayRot(m) || !MayLose(w, m) {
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

// flipBytes corrupts n bytes. Many bytes are turned into zeros in half of the cases.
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
			w.Fail("Assertion", "%s cannot be damaged: %v", name, err)
		}
	}
}

// rotJournal perhaps corrupts the journal of a state machine that keeps its state itself, and has its member start
// again.
//
// The state machine finds by its checksums where what is sound ends, and goes on from there, as after a torn write.
// That may be before what it had synced, and nothing else may be wrong. The host had counted on what was synced when it
// forgot its log, and must bring the state machine forward all the same: from the log, or from the member's own
// snapshot. No other member is needed for that, so any member may be struck, whatever state the others are in. If the
// state machine wants no copy of its state on its member, the others are needed, and must have theirs.
func rotJournal(w *cluster.World, m *cluster.Member) {
	if !w.Knobs.Keeps || w.Knobs.Alone.Yes && !MayLose(w, m) {
		return
	}
	run := rottings.Of(w)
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
		m.Disk.RottenJournal, m.Disk.JournalHadRot = true, true
		m.Tell("has rot in its machine's own journal, at %d of %d bytes", at, len(b))
		if m.Up && w.Chance(500) {
			kill(w, m, cluster.Death{Power: w.Chance(500), Keep: 1})
		}
	})
}

// rotRead perhaps corrupts an entry that a running member is about to read back from its log, to apply it or to
// send it to a member that lags. Corruption anywhere else is seldom read before the next start, which reads
// everything.
func rotRead(m *cluster.Member) {
	w, run := m.W, rottings.Of(m.W)
	if run.readsDue == 0 || !w.Chaos || m.Nested || m.Part != host.PartReader && m.Part != host.PartSender {
		return
	}
	run.readsDue--
	if m.Host == nil || !mayRot(m) || !check.HasSummary(m) {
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

// readsNext is which entries are being read, as far as can be told: those that are to be applied, or that a
// member lacks.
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

// findEntry finds the bytes of an entry in a member's log; n is zero if it does not. If the entry was written more
// than once, the last time counts.
func findEntry(m *cluster.Member, i raft.Index) (name string, at int64, n int) {
	fs := m.Disk.FS.KillClone()
	fs.SetCapacity(0)
	l, err := wal.Open(fs.KillClone(), cluster.LogDir, m.LogOptions())
	if err != nil {
		return "", 0, 0
	}
	defer l.Close()
	es, err := l.Entries(cluster.Group, i, i, 1)
	if err != nil || len(es[0].Data) < host.HeaderBytes { // so few bytes can be found elsewhere, too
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

// rotPart perhaps corrupts what a member has received of a snapshot, when that is synced. The member reads it once
// more when it has all, throws away what is corrupt, and is sent it again. So any member may be struck.
func rotPart(m *cluster.Member, name string) {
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
		m.Tell("has rot in %s, at %d of %d bytes", name, at, len(b))
		m.W.Reach(record.RotInPart)
	})
}
