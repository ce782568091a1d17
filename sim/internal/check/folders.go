package check

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/vfs/memfs"
	"github.com/balsa-raft/balsa/wal"
)

// What a member's directories hold when it has nothing to do. The files must be those that the member knows of, and
// not many more than its live data needs. Otherwise a file that every part has forgotten stays until an operator
// looks for what fills the disk.

// tidy is what these checks must know of a process.
type tidy struct {
	wrote     raft.Index // the last snapshot that it has written itself: those before it must go
	received  bool       // it was sent a part of a snapshot, and may hold it
	erred     bool       // an operation on its snapshots has failed, so that something may be left
	spareLost bool       // a spare segment was corrupted: the log counts it as it was, until it uses it
	unremoved int        // how many snapshots could not be removed

	appends uint64 // how often the log was written to, when it was last let settle
	looked  bool   // the end of the log was looked at since then
}

var tidies = cluster.NewProcessNote[tidy]()

// CheckNamed records that a snapshot gets its name.
func CheckNamed(m *cluster.Member, op memfs.Op, name string) error {
	if op == memfs.OpRename && cluster.OfSnapshots(name) && !isOfFurtherGroup(path.Base(name)) {
		checkSynced(m, name)
		tidies.Of(m).named(name, m.Part)
	}
	return nil
}

// named records that a part of the member renames a file among its snapshots.
func (t *tidy) named(name string, by host.Part) {
	if i, temp, ok := parseSnapshot(path.Base(name)); ok && temp == ".tmp" && by == host.PartSnapshotter {
		t.wrote = i
	}
}

// CountUnremoved records that an operation on a snapshot has failed.
func CountUnremoved(m *cluster.Member, op memfs.Op, _ string) {
	tidies.Of(m).erred = true
	tidies.Of(m).unremoved += cluster.Bit(op == memfs.OpRemove)
}

// isOfFurtherGroup reports whether a snapshot's file belongs to another group than the first.
func isOfFurtherGroup(name string) bool {
	var g raft.GroupID
	_, err := fmt.Sscanf(name, "snap-%16x-", &g)
	return err == nil && g != cluster.Group
}

// parseSnapshot reads the name of a file that is a snapshot of the first group.
func parseSnapshot(name string) (i raft.Index, suffix string, ok bool) {
	var g, t uint64
	if _, err := fmt.Sscanf(name, "snap-%16x-%16x-%16x", &g, &i, &t); err != nil || isOfFurtherGroup(name) {
		return 0, "", false
	}
	return i, path.Ext(name), true
}

// CheckFolders looks at the directories of all members that are well and have nothing to do.
func CheckFolders(w *cluster.World) {
	for _, m := range Cluster(w) {
		if w.Failure == nil && isWell(m) && isIdle(m) {
			checkLogDir(m)
			checkSnapshotDir(m)
		}
	}
}

// isWell reports whether a member runs, and nothing has gone wrong with its disk in this incarnation.
func isWell(m *cluster.Member) bool {
	if !m.Up || m.Disk.Rotten || m.DiskFailed || tidies.Of(m).erred || m.Disk.WasFull == m.Incarnation {
		return false
	}
	return m.Host.Err() == nil && m.Group.Err() == nil
}

// isIdle reports whether no part of a member has anything to do, but perhaps to let the log settle.
func isIdle(m *cluster.Member) bool {
	for p := host.PartShard; p < host.PartCount; p++ {
		if !m.Host.Idle(p) && p != host.PartRest {
			return false
		}
	}
	return !m.Host.Sending()
}

// checkLogDir checks that the log's files are those that the log counts, that what it takes for live data is
// that, and that the rest is within the bound that package wal gives.
func checkLogDir(m *cluster.Member) {
	w, fs, is := m.W, m.Disk.FS.KillClone(), m.Host.LogStats()
	names, err := fs.List(cluster.LogDir)
	if err != nil {
		w.Fail("Assertion", "n%d's log: %v", m.ID, err)
		return
	}
	bytes, largest := int64(0), w.Knobs.SegmentBytes
	for _, name := range names {
		size := int64(len(cluster.Contents(fs, path.Join(cluster.LogDir, name))))
		bytes, largest = bytes+size, max(largest, size)
	}
	if (len(names) != is.Segments || bytes != is.Bytes) && !tidies.Of(m).spareLost {
		w.Fail("Room", "n%d's log has %d files of %d bytes, and knows of %d of %d: %v",
			m.ID, len(names), bytes, is.Segments, is.Bytes, names)
		return
	}
	fs.SetCapacity(0)
	l, err := wal.Open(fs, cluster.LogDir, m.LogOptions())
	if err != nil {
		w.Fail("Recovery", "n%d's log, of which nothing is being written, cannot be read: %v", m.ID, err)
		return
	}
	defer l.Close()
	if has := l.Stats().Live; has != is.Live {
		w.Fail("Room", "n%d takes %d bytes of its log for alive, and %d are", m.ID, is.Live, has)
	}
	if w.Knobs.SegmentBytes < 8*cluster.BlockBytes {
		// There is no such bound. A segment holds a frame or two, and what the log moves out of old segments
		// never makes a new one, so little is moved.
		return
	}
	entries := int64(m.Disk.Durable.Last() + 1 - m.Disk.Durable.First) // each may be in a frame of its own
	const parts, segments = 6, 4
	most := parts*(entries*cluster.BlockBytes+is.Live) + int64(segments+w.Knobs.SpareSegments)*largest
	if bytes > most {
		w.Fail("Room", "n%d's log has %d bytes on disk for %d entries of %d bytes: at most %d are expected",
			m.ID, bytes, entries, is.Live, most)
	}
}

// checkSnapshotDir checks that snapshots before the last one that the member has written are gone, and that
// nothing is left of a snapshot that was never finished.
func checkSnapshotDir(m *cluster.Member) {
	w, t := m.W, tidies.Of(m)
	names, err := m.Disk.FS.KillClone().List(cluster.SnapshotsDir)
	if err != nil {
		w.Fail("Assertion", "n%d's snapshots: %v", m.ID, err)
		return
	}
	parts, older := 0, 0
	mayStay := cluster.Bit(cluster.KeepAlone(w)) // the small one before the last
	for _, name := range names {
		i, suffix, ok := parseSnapshot(name)
		switch {
		case !ok:
		case suffix == ".tmp":
			w.Fail("Room", "n%d writes no snapshot, and has %s", m.ID, name)
		case suffix == ".part":
			parts++
			if i < t.wrote && !t.received {
				w.Fail("Room", "n%d has written a snapshot at %d, and still has a part of an older one: %v",
					m.ID, t.wrote, names)
			}
		case i < t.wrote && older < mayStay:
			older++
		case i < t.wrote:
			w.Fail("Room", "n%d has written a snapshot at %d, and still has an older one: %v", m.ID, t.wrote, names)
		}
	}
	if parts > 1 {
		names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".part") })
		w.Fail("Room", "n%d has parts of %d snapshots, and can go on with one: %v", m.ID, parts, names)
	}
}

// snapshotsMax is how many snapshots a member has at most where nothing is wrong: the newest, and one whose
// removal an error of the disk has prevented. There are more only if its incarnation had more such errors.
const snapshotsMax = 2

// Hoards says which snapshots a member keeps if it keeps more than it should, or nothing. Each is as large as the
// state, so they fill the disk.
func Hoards(m *cluster.Member) string {
	if m.Host.Sending() || !m.Host.Idle(host.PartSnapshotter) {
		return "" // a snapshot that is being sent stays until that has ended, and a slow disk may yet remove one
	}
	names, err := m.Disk.FS.List(cluster.SnapshotsDir)
	if err != nil {
		return ""
	}
	n := 0
	for _, name := range names {
		if _, suffix, ok := parseSnapshot(name); ok && suffix == "" {
			n++
		}
	}
	if n <= max(snapshotsMax, 1+tidies.Of(m).unremoved)+cluster.Bit(cluster.KeepAlone(m.W)) {
		return ""
	}
	return fmt.Sprintf("n%d has %d snapshots: %v", m.ID, n, names)
}

// Rests records that a member's log was let settle. If nothing was written since the last time, the end of the
// log is looked at, once.
func Rests(m *cluster.Member) {
	checkHealed(m)
	if appends := m.Host.LogStats().Appends; appends != tidies.Of(m).appends {
		tidies.Of(m).appends, tidies.Of(m).looked = appends, false
	} else if !tidies.Of(m).looked {
		tidies.Of(m).looked = true
		checkTailCorruption(m, "has been idle")
	}
}

// CheckStarted looks at the ends of some of the logs that a start has read.
func CheckStarted(m *cluster.Member) {
	const part = 3
	if m.Incarnation%part == 0 && m.Host.LogStats().Appends == 0 {
		checkTailCorruption(m, "was just read by a start")
	}
}

// checkTailCorruption checks that corruption at the end of a log is noticed. It corrupts the last frame, and then the
// header of the frame's segment, each on a copy.
//
// The last write to a log cannot be distinguished from an interrupted one until something on disk says that it was
// durable. The log writes that once it has been idle for a while, and each start does before it goes on. From then on
// corruption is noticed wherever it is.
func checkTailCorruption(m *cluster.Member, log string) {
	if m.Disk.Rotten || m.DiskFailed || m.Host.Err() != nil || m.W.Failure != nil {
		return
	}
	fs := m.Disk.FS.KillClone()
	fs.SetCapacity(0)
	const headersCRC, framesCRC = 60, 44
	if name, at := LastFrame(fs); name != "" {
		checkNoticed(m, fs.KillClone(), log, name, at+framesCRC)
		checkNoticed(m, fs, log, name, headersCRC)
	}
}

// checkNoticed corrupts a byte of a log's file. The log must then be rejected.
func checkNoticed(m *cluster.Member, fs *memfs.FS, log, name string, at int64) {
	w := m.W
	if err := fs.Flip(name, at, 1); err != nil {
		w.Fail("Assertion", "%s cannot be damaged: %v", name, err)
		return
	}
	l, err := wal.Open(fs, cluster.LogDir, m.LogOptions())
	if err == nil {
		l.Close()
	}
	if !errors.Is(err, wal.ErrCorrupt) {
		w.Fail("Rot", "n%d's log %s, and that %s is damaged at %d, where its end is, is not noticed: %v",
			m.ID, log, name, at, err)
	}
}

// LastFrame finds the last frame of a log that has records. docs/internals/formats.md describes the bytes. The frame is
// in the last segment that has such a frame, because each segment begins with one. The segment before may have a
// frame with a later number: what a crash has left of an interrupted write.
func LastFrame(fs *memfs.FS) (name string, at int64) {
	names, _ := fs.List(cluster.LogDir)
	slices.Sort(names)
	for _, segment := range slices.Backward(names) {
		number, err := strconv.ParseUint(strings.TrimPrefix(segment, "wal-"), 16, 64)
		if err != nil {
			continue
		}
		le, b, last := binary.LittleEndian, cluster.Contents(fs, path.Join(cluster.LogDir, segment)), uint64(0)
		for i := cluster.BlockBytes; i+cluster.BlockBytes <= len(b); i += cluster.BlockBytes {
			f := b[i:]
			isFrame := string(f[:4]) == "bFrm" && le.Uint32(f[8:]) > 0 && le.Uint64(f[16:]) == number
			if lsn := le.Uint64(f[24:]); isFrame && lsn >= last {
				name, at, last = path.Join(cluster.LogDir, segment), int64(i), lsn
			}
		}
		if name != "" {
			return name, at
		}
	}
	return "", 0
}
