package check

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// This file checks the directories of idle members. They must hold only files that the member tracks, and not much more
// than its live data needs. Otherwise a leaked file would stay until an operator investigates a full disk.

// dirState is the per-process state of these checks.
type dirState struct {
	wrote     raft.Index // the last snapshot that it took itself; older ones must be removed
	received  bool       // it was sent a snapshot chunk, so it may have a partial snapshot
	failed    bool       // a snapshot operation failed, so files may be left over
	spareLost bool       // a spare segment was corrupted; the log counts its old size until it is used
	unremoved int        // how many snapshots could not be removed

	appends     uint64 // the log's append count at the last idle step
	tailChecked bool   // the log's tail was checked since then
}

var dirStates = cluster.NewProcessNote[dirState]()

// CheckNamed checks a snapshot file that is being renamed to its final name.
func CheckNamed(m *cluster.Member, op memfs.Op, name string) error {
	if op == memfs.OpRename && cluster.OfSnapshots(name) && !isOfExtraGroup(path.Base(name)) {
		checkSynced(m, name)
		dirStates.Of(m).recordRename(name, m.Part)
	}
	return nil
}

// recordRename records that one of the member's components renames a snapshot file.
func (t *dirState) recordRename(name string, by host.Part) {
	if i, temp, ok := parseSnapshot(path.Base(name)); ok && temp == ".tmp" && by == host.PartSnapshotter {
		t.wrote = i
	}
}

// CountUnremoved records that an operation on a snapshot has failed.
func CountUnremoved(m *cluster.Member, op memfs.Op, _ string) {
	dirStates.Of(m).failed = true
	dirStates.Of(m).unremoved += cluster.Bit(op == memfs.OpRemove)
}

// isOfExtraGroup reports whether a snapshot file belongs to a group other than the first.
func isOfExtraGroup(name string) bool {
	var g raft.GroupID
	_, err := fmt.Sscanf(name, "snap-%16x-", &g)
	return err == nil && g != cluster.Group
}

// parseSnapshot parses the name of a snapshot file of the first group.
func parseSnapshot(name string) (i raft.Index, suffix string, ok bool) {
	var g, t uint64
	if _, err := fmt.Sscanf(name, "snap-%16x-%16x-%16x", &g, &i, &t); err != nil || isOfExtraGroup(name) {
		return 0, "", false
	}
	return i, path.Ext(name), true
}

// CheckDataDirs checks the data directories of all healthy, idle members.
func CheckDataDirs(w *cluster.World) {
	for _, m := range Cluster(w) {
		if w.Failure == nil && isHealthy(m) && isIdle(m) {
			checkLogDir(m)
			checkSnapshotDir(m)
		}
	}
}

// reclaimAfterReads runs the periodic maintenance, and the preparer if that wakes it. Segments that a slow read has
// pinned stay until then, and the simulator's maintenance interval is longer than a real one.
func reclaimAfterReads(m *cluster.Member) {
	m.Step(host.PartRest)
	if m.Up && !m.Host.Idle(host.PartPreparer) {
		m.Step(host.PartPreparer)
	}
}

// isHealthy reports whether a member is running and has had no disk fault in this incarnation.
func isHealthy(m *cluster.Member) bool {
	if !m.Up || m.Disk.Rotten || m.DiskFailed || dirStates.Of(m).failed || m.Disk.WasFull == m.Incarnation {
		return false
	}
	return m.Host.Err() == nil && m.Group.Err() == nil
}

// isIdle reports whether all of a member's components are idle, ignoring host.PartRest.
func isIdle(m *cluster.Member) bool {
	for p := host.PartShard; p < host.PartCount; p++ {
		if !m.Host.Idle(p) && p != host.PartRest {
			return false
		}
	}
	return !m.Host.Sending()
}

// checkLogDir checks that the log's files and live bytes match its statistics, and that its total size is within the
// bound that package wal documents.
func checkLogDir(m *cluster.Member) {
	w, fs, stats := m.W, m.Disk.FS.KillClone(), m.Host.LogStats()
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
	if (len(names) != stats.Segments || bytes != stats.Bytes) && !dirStates.Of(m).spareLost {
		w.Fail("Room", "n%d's log has %d files with %d bytes, but reports %d files with %d bytes: %v",
			m.ID, len(names), bytes, stats.Segments, stats.Bytes, names)
		return
	}
	fs.SetCapacity(0)
	l, err := wal.Open(fs, cluster.LogDir, m.LogOptions())
	if err != nil {
		w.Fail("Recovery", "n%d's idle log cannot be read: %v", m.ID, err)
		return
	}
	defer l.Close()
	if has := l.Stats().Live; has != stats.Live {
		w.Fail("Room", "n%d's log reports %d live bytes, but has %d", m.ID, stats.Live, has)
	}
	if w.Knobs.SegmentBytes < 8*cluster.BlockBytes {
		// The bound does not apply. A segment holds only a frame or two, and the data that the log moves out of old
		// segments never starts a new one, so little is moved.
		return
	}
	entries := int64(m.Disk.Durable.Last() + 1 - m.Disk.Durable.First) // each may be in a frame of its own
	const parts, segments = 6, 4
	limit := parts*(entries*cluster.BlockBytes+stats.Live) + int64(segments+w.Knobs.SpareSegments)*largest
	if bytes > limit && Pasts.Of(m).HadSlowRead {
		reclaimAfterReads(m)
		if !m.Up {
			return
		}
		bytes = m.Host.LogStats().Bytes
	}
	if bytes > limit {
		w.Fail("Room", "n%d's log takes %d bytes on disk for %d entries of %d bytes; the limit is %d",
			m.ID, bytes, entries, stats.Live, limit)
	}
}

// checkSnapshotDir checks that snapshots older than the last one that the member took are removed, and that no
// unfinished snapshot is left.
func checkSnapshotDir(m *cluster.Member) {
	w, t := m.W, dirStates.Of(m)
	names, err := m.Disk.FS.KillClone().List(cluster.SnapshotsDir)
	if err != nil {
		w.Fail("Assertion", "n%d's snapshots: %v", m.ID, err)
		return
	}
	parts, older := 0, 0
	mayStay := cluster.Bit(cluster.KeepAlone(w)) // the previous small snapshot
	for _, name := range names {
		i, suffix, ok := parseSnapshot(name)
		switch {
		case !ok:
		case suffix == ".tmp":
			w.Fail("Room", "n%d is not writing a snapshot, but has the temporary file %s", m.ID, name)
		case suffix == ".part":
			parts++
			if i < t.wrote && !t.received {
				w.Fail("Room", "n%d has written a snapshot at %d, but still has an older partial one: %v",
					m.ID, t.wrote, names)
			}
		case i < t.wrote && older < mayStay:
			older++
		case i < t.wrote:
			w.Fail("Room", "n%d has written a snapshot at %d, but still has an older one: %v", m.ID, t.wrote, names)
		}
	}
	if parts > 1 {
		names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".part") })
		w.Fail("Room", "n%d has %d partial snapshots, but can resume only one: %v", m.ID, parts, names)
	}
}

// snapshotsMax is the number of snapshots that a healthy member may keep: the newest, and one whose removal failed with
// a disk error. More are allowed only if its incarnation had more such errors.
const snapshotsMax = 2

// Hoards lists a member's snapshots if it keeps too many, and otherwise returns "". Each is as large as the state, so
// they would fill the disk.
func Hoards(m *cluster.Member) string {
	if m.Host.Sending() || !m.Host.Idle(host.PartSnapshotter) {
		return "" // a snapshot is kept while it is being sent, and a slow disk may still be removing one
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
	if n <= max(snapshotsMax, 1+dirStates.Of(m).unremoved)+cluster.Bit(cluster.KeepAlone(m.W)) {
		return ""
	}
	return fmt.Sprintf("n%d has %d snapshots: %v", m.ID, n, names)
}

// Rests is called after each step of host.PartRest. If nothing was appended since the previous one, it checks the log's
// tail, once.
func Rests(m *cluster.Member) {
	checkHealed(m)
	if appends := m.Host.LogStats().Appends; appends != dirStates.Of(m).appends {
		dirStates.Of(m).appends, dirStates.Of(m).tailChecked = appends, false
	} else if !dirStates.Of(m).tailChecked {
		dirStates.Of(m).tailChecked = true
		checkTailCorruption(m, "has been idle")
	}
}

// CheckStarted checks the tail of the recovered log, at some starts.
func CheckStarted(m *cluster.Member) {
	const every = 3
	if m.Incarnation%every == 0 && m.Host.LogStats().Appends == 0 {
		checkTailCorruption(m, "was just recovered")
	}
}

// checkTailCorruption checks that corruption at the end of a log is noticed. It corrupts the last frame, and then the
// header of the frame's segment, each on a copy.
//
// The last write to a log cannot be distinguished from an interrupted one until a later record shows that it was
// durable. The log writes that record after it has been idle for a while, and at each start. From then on, corruption
// is detected anywhere in the log.
func checkTailCorruption(m *cluster.Member, state string) {
	if m.Disk.Rotten || m.DiskFailed || m.Host.Err() != nil || m.W.Failure != nil {
		return
	}
	fs := m.Disk.FS.KillClone()
	fs.SetCapacity(0)
	const headersCRC, framesCRC = 60, 44
	if name, at := LastFrame(fs); name != "" {
		checkDetected(m, fs.KillClone(), state, name, at+framesCRC)
		checkDetected(m, fs, state, name, headersCRC)
	}
}

// checkDetected corrupts one byte of a log file, and checks that the log is rejected.
func checkDetected(m *cluster.Member, fs *memfs.FS, state, name string, at int64) {
	w := m.W
	if err := fs.Flip(name, at, 1); err != nil {
		w.Fail("Assertion", "failed to corrupt %s: %v", name, err)
		return
	}
	l, err := wal.Open(fs, cluster.LogDir, m.LogOptions())
	if err == nil {
		l.Close()
	}
	if !errors.Is(err, wal.ErrCorrupt) {
		w.Fail("Rot", "n%d's log %s, but corruption of its tail in %s at offset %d is not detected: %v",
			m.ID, state, name, at, err)
	}
}

// LastFrame finds a log's last frame that has records; docs/internals/formats.md describes the format. It is in the
// last segment that has such a frame, because each segment starts with one. The previous segment may have a frame with
// a higher number, left by a write that a crash interrupted.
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
