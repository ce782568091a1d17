package fault

import (
	"bytes"
	"errors"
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

// Rot is bytes that were synced, and are others when they are read back. The member that reads them must notice,
// and say which file is damaged. It stops, or does not start, or gives up a snapshot's stream; its operator leaves
// it down and replaces it.
//
// In most runs with rot one member at a time has it, of at least three voters, so nothing that was acknowledged
// may be lost. In one run of eight (Knobs.Ruin) there is no such bound. Then the members that are left may be too
// few to go on, and it is only demanded that nobody lies: see ruin.go.
//
// What no log can tell from an interrupted write is left out: damage to the last frame of all, or to all from some
// frame on (package wal has the argument). What damage comes to is found out as soon as it is done: see damage.go.

// rotting is how far the rot of a run has come.
type rotting struct {
	journals uint64 // that were to rot
	readsDue int    // of the next reads of a log, those in which one may find rot
	reads    uint64 // of a log that might have found rot
}

var rottings = cluster.NewNote[rotting]()

// harmRot damages some bytes of a member's files; or, if m may not lose them, of the next member that may.
func harmRot(w *cluster.World, m *cluster.Member) {
	rotJournal(w, m)
	rotEmbedded(w, m)
	rotSoon(w, m, 30)
}

// BeginRot has some member get rot, beside those that the nemesis chooses: there are not many moments at which one
// may.
func BeginRot(w *cluster.World) {
	if !w.Knobs.Drawn.Has(plan.FaultRot) {
		return
	}
	for range 2 {
		sometime(w, plan.FaultRot, func() { rotSoon(w, victim(w), 60) })
	}
	sometime(w, plan.FaultRot, func() { rottings.Of(w).readsDue = 60 })
	sometime(w, plan.FaultRot, func() { loseFileSoon(w, 60) })
}

// rotSoon damages a member's files; or tries again each second with another victim, if this one may not lose them.
func rotSoon(w *cluster.World, m *cluster.Member, tries int) {
	switch {
	case !w.Chaos || tries == 0:
	case w.Knobs.Ruin && !m.Disk.Rotten && m.Standing == cluster.IsMember || MayLose(w, m):
		rot(w, m)
	default:
		w.After(time.Second, func() { rotSoon(w, victim(w), tries-1) })
	}
}

// rot damages some bytes of a member's files. It takes damage back that cannot be told from an interrupted write,
// and most of what nobody would ever read.
func rot(w *cluster.World, m *cluster.Member) {
	const tries = 8
	if m.DiskFailed || m.Shelf != nil {
		return
	}
	check.CheckerOf(w).SnapshotOf(m) // what is durable is known as that before it is damaged
	before := m.Disk.FS.KillClone()
	for range tries {
		name, at, n := drawRot(w, m)
		if name == "" || w.Failure != nil {
			return
		}
		is, undo := rotAt(m, name, at, n, before)
		if is == damagedEnd || is == harmless && w.Chance(700) {
			undo()
			continue
		}
		hasRot(m, is, name, at, n)
		if m.Up && w.Chance(300) {
			kill(w, m, cluster.Death{Power: w.Chance(500), Keep: 1})
		}
		return
	}
}

// rotAt damages n bytes, and says what that comes to. before is the disk as it was.
func rotAt(m *cluster.Member, name string, at int64, n int, before *memfs.FS) (is damage, undo func()) {
	undo = flipBytes(m.W, m.Disk.FS, name, at, n)
	two := at/cluster.BlockBytes != (at+int64(n)-1)/cluster.BlockBytes
	return damageOf(check.CheckerOf(m.W), m, name, two, before), undo
}

// hasRot takes in that bytes of a member's files are damaged, and stay so.
func hasRot(m *cluster.Member, is damage, name string, at int64, n int) {
	m.W.Report.Rots++
	m.W.Strikes(plan.FaultRot, m)
	m.Disk.Rotten = true
	m.Disk.JournalHadRot = m.Disk.JournalHadRot || isOfCheckpoint(name) // it may be the only copy of the state
	m.Disk.Refuses = m.Disk.Refuses || is == damagedFile
	m.Tell("has rot in %s: %d bytes at %d, %v", name, n, at, is)
	m.W.Reach(damageReached[is])
}

// drawRot chooses what is damaged: in most cases bytes that are not zero.
func drawRot(w *cluster.World, m *cluster.Member) (name string, at int64, n int) {
	if m.Identity == (host.Identity{}) {
		return "", 0, 0 // its first start has not come to its end, and nobody was told whose log that is
	}
	dir := loop.Pick(w.Rand, cluster.LogDir, cluster.LogDir, cluster.LogDir,
		cluster.SnapshotsDir, cluster.SnapshotsDir, cluster.DataDir)
	names, _ := m.Disk.FS.KillClone().List(dir)
	for i := range names {
		names[i] = path.Join(dir, names[i])
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		return name == cluster.LogDir || name == cluster.SnapshotsDir || strings.HasSuffix(name, "lock") ||
			len(cluster.Contents(m.Disk.FS.KillClone(), name)) == 0
	})
	if len(names) == 0 {
		return "", 0, 0
	}
	name = names[w.Rand.IntN(len(names))]
	b := cluster.Contents(m.Disk.FS.KillClone(), name)
	for range 20 {
		if at = w.Rand.Int64N(int64(len(b))); b[at] != 0 {
			break
		}
	}
	return name, at, min(len(b)-int(at), loop.Pick(w.Rand, 1, 1, 4, 512, 4096))
}

// flipBytes damages n bytes. Many bytes are turned into zeros in half of the cases.
func flipBytes(w *cluster.World, fs *memfs.FS, name string, at int64, n int) (undo func()) {
	masks := make([]byte, n)
	b, zero := cluster.Contents(fs.KillClone(), name), n > 4 && w.Chance(500)
	for i := at; i < at+int64(n); i++ {
		mask := byte(1 << w.Rand.IntN(8))
		if n > 4 {
			mask = byte(w.Rand.Uint32())
		}
		if zero {
			mask = b[i]
		}
		masks[i-at] = mask
	}
	flip := func() {
		for i, mask := range masks {
			if err := fs.Flip(name, at+int64(i), mask); err != nil {
				w.Fail("Assertion", "%s cannot be damaged: %v", name, err)
			}
		}
	}
	flip()
	return flip // once more, and they are what they were
}

// rotJournal perhaps damages the journal of a machine that keeps its state itself, and has its member start again.
//
// The machine finds by its checksums where what is sound ends, and goes on from there, as after a torn write. That
// may be before what it had synced, and nothing else may be wrong. The host had counted on what was synced when it
// forgot its log, and must bring the machine forward all the same: from the log, or from the member's own
// snapshot. No other member is needed for that, so any member may be struck, whatever state the others are in. If the
// machine wants no copy of its state on its member, the others are needed, and must have theirs.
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

// rotRead perhaps damages an entry that a running member is about to read back from its log, to execute it or to
// send it to a member that lags. Damage at any other place is seldom read before the next start, which reads
// everything.
func rotRead(m *cluster.Member) {
	w, run := m.W, rottings.Of(m.W)
	if run.readsDue == 0 || !w.Chaos || m.Nested || m.Part != host.PartReader && m.Part != host.PartSender {
		return
	}
	run.readsDue--
	if m.DiskFailed || m.Shelf != nil || !MayLose(w, m) {
		return
	}
	run.reads++
	w.With(w.Stream(plan.OfRotRead, run.reads, 0), func() {
		from, to := readsNext(m)
		if from > to {
			return
		}
		check.CheckerOf(w).SnapshotOf(m) // what is durable is known as that before it is damaged
		before := m.Disk.FS.KillClone()
		name, at, n := findEntry(m, from+raft.Index(w.Rand.Uint64N(uint64(min(to-from, 3)+1))))
		if n == 0 {
			return
		}
		at, n = at+w.Rand.Int64N(int64(n)), 1
		is, undo := rotAt(m, name, at, n, before)
		if w.Failure != nil || is != damagedLog {
			undo()
			return
		}
		run.readsDue = 0
		hasRot(m, is, name, at, n)
		w.Reach(record.RotRead)
	})
}

// readsNext is which entries are being read, as far as can be told: those that are to be executed, or that a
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

// rotPart perhaps damages what a member has received of a snapshot, when that is synced. The member reads it once
// more when it has all, throws away what is damaged, and is sent it again. So any member may be struck.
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

// loseFileSoon has some member lose a file that it needs, as soon as there is a member that may.
//
// Files are lost when a machine repairs its file system after a loss of power, and puts elsewhere what it finds
// without a name; or when somebody makes room. A member that needs the file must say so at its next start, and
// must not take what is left for everything. That the last segment of a log is gone nobody can see (package wal
// says so), so it stays.
func loseFileSoon(w *cluster.World, tries int) {
	if !w.Chaos || tries == 0 {
		return
	}
	if m := victim(w); w.Now >= Nemeses.Of(w).undisturbedUntil && m.Shelf == nil && MayLose(w, m) && loseFile(w, m) {
		return
	}
	w.After(time.Second, func() { loseFileSoon(w, tries-1) })
}

// loseFile ends a member's process and takes files from it. It reports false, and does nothing, if the member
// needs none of those that it has drawn.
func loseFile(w *cluster.World, m *cluster.Member) bool {
	c := check.CheckerOf(w)
	c.SnapshotOf(m) // what is durable is known as that before it is gone
	after := m.Disk.FS.CrashClone(memfs.CrashConfig{Probability: 1})
	names := drawLost(w, after)
	if len(names) == 0 {
		return false
	}
	last := names[len(names)-1]
	size := len(cluster.Contents(after, last))
	for _, name := range names {
		if err := errors.Join(after.Remove(name), after.SyncDir(path.Dir(name))); err != nil {
			w.Fail("Assertion", "%s cannot be taken away: %v", name, err)
			return false
		}
	}
	is := damageWithout(c, m, last, after)
	if w.Failure != nil || is == harmless {
		return false
	}
	if m.Up {
		m.Die(cluster.Death{Power: true, Keep: 1})
	}
	m.Disk.FS = after
	m.Disk.LacksFile, m.Disk.Refuses = true, true
	m.Tell("has lost %v", names)
	hasRot(m, is, last, 0, size)
	w.Reach(record.LostFile)
	return true
}

// drawLost chooses a segment or a snapshot that is lost, or all segments or snapshots up to that.
func drawLost(w *cluster.World, fs *memfs.FS) []string {
	dir := loop.Pick(w.Rand, cluster.LogDir, cluster.SnapshotsDir)
	names, _ := fs.List(dir)
	names = slices.DeleteFunc(names, func(name string) bool {
		return strings.Contains(name, ".") || !strings.Contains(name, "-")
	})
	if dir == cluster.LogDir && len(names) > 0 {
		names = names[:len(names)-1]
	}
	if len(names) == 0 {
		return nil
	}
	for i := range names {
		names[i] = path.Join(dir, names[i])
	}
	last := w.Rand.IntN(len(names))
	return names[loop.Pick(w.Rand, 0, last) : last+1]
}
