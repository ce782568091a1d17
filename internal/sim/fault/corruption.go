package fault

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/host/hosterr"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// This file has the ways to corrupt a file, and the errors that corruption justifies.

func isSegment(name string) bool { return path.Dir(name) == cluster.LogDir }

// corrupt modifies one of a member's files, and records the corruption.
func corrupt(m *cluster.Member, name, how string, change func(fs *memfs.FS) error) {
	w := m.W
	check.Corrupts(m, name)
	m.Disk.JournalHadRot = m.Disk.JournalHadRot || isOfCheckpoint(name) // it may be the only copy of the state
	w.Report.Rots++
	w.Strikes(plan.FaultRot, m)
	m.Logf("has rot in %s: %s", name, how)
	before := m.Disk.FS.KillClone()
	m.Tamper(change)
	switch {
	case isSegment(name):
		w.Reach(record.RotInLog)
	case cluster.OfSnapshots(name):
		w.Reach(record.RotInSnapshot)
		checkCorruptRead(check.CheckerOf(w), m, name, before, m.Disk.FS.KillClone())
	case cluster.Twin(name) != "" || name == cluster.SummaryFile:
		w.Reach(record.RotInFile)
	default:
		w.Reach(record.RotHarmless)
	}
}

// flip corrupts n bytes of a file. If that is a segment, the member must be running.
//
// A corrupt last frame looks like a torn write if a power loss also drops its record in the summary. No WAL can tell
// the two apart, so flip syncs the summary, as the kernel's writeback would have by then.
func flip(m *cluster.Member, name string, at int64, n int) {
	corrupt(m, name, fmt.Sprintf("%d bytes at %d", n, at), func(fs *memfs.FS) error {
		tail, last := check.LastFrame(fs)
		if flipBytes(m.W, fs, name, at, n); name != tail || at+int64(n) <= last {
			return nil
		}
		f, err := fs.Open(cluster.SummaryFile)
		if err != nil {
			return err
		}
		return errors.Join(f.Sync(), f.Close())
	})
}

func truncate(m *cluster.Member, name string, size int64) {
	corrupt(m, name, fmt.Sprintf("truncated to %d bytes", size), func(fs *memfs.FS) error {
		f, err := fs.Open(name)
		if err != nil {
			return err
		}
		return errors.Join(f.Truncate(size), f.Sync(), f.Close())
	})
}

func remove(m *cluster.Member, names ...string) {
	for _, name := range names {
		m.W.Reach(record.LostFile)
		corrupt(m, name, "deleted", func(fs *memfs.FS) error {
			return errors.Join(fs.Remove(name), fs.SyncDir(path.Dir(name)))
		})
	}
}

// CorruptEntry flips a bit of an entry in a running member's WAL. It reports whether it found the entry.
func CorruptEntry(m *cluster.Member, i raft.Index) bool {
	name, at, n := findEntry(m, i)
	if n > 0 {
		flip(m, name, at+m.W.Rand.Int64N(int64(n)), 1)
	}
	return n > 0
}

// CorruptLastFrame flips a bit in the last frame of a running member's WAL.
func CorruptLastFrame(m *cluster.Member) {
	name, at := check.LastFrame(m.Disk.FS.KillClone())
	flip(m, name, at+m.W.Rand.Int64N(50), 1)
}

// LoseTail truncates a member's WAL before its last frame, or deletes that segment, or all segments.
func LoseTail(m *cluster.Member) {
	switch name, at := check.LastFrame(m.Disk.FS.KillClone()); m.W.Rand.IntN(3) {
	case 0:
		truncate(m, name, at)
	case 1:
		remove(m, name)
	default:
		remove(m, cluster.Files(m.Disk.FS.KillClone(), cluster.LogDir)...)
	}
}

// LoseSnapshots corrupts or deletes each snapshot of a member.
func LoseSnapshots(m *cluster.Member) {
	for _, name := range cluster.Files(m.Disk.FS.KillClone(), cluster.SnapshotsDir) {
		if strings.HasPrefix(path.Base(name), "snap-") && path.Ext(name) == "" {
			corruptFile(m, name)
		}
	}
}

// isOfCheckpoint reports whether a file is a fully received file of a checkpoint.
func isOfCheckpoint(name string) bool {
	return strings.HasPrefix(path.Base(name), "ckpt-") && !strings.HasSuffix(name, ".part")
}

// checkCorruptRead checks that reading a corrupt snapshot yields a prefix of the original, and then an error. No wrong
// byte may be returned, because a state machine may act on what it reads before it reaches the end.
func checkCorruptRead(c *check.Checker, m *cluster.Member, name string, before, now *memfs.FS) {
	intact, err := check.OpenSnapshots(before)
	if err != nil {
		return
	}
	corrupted, err := check.OpenSnapshots(now)
	if err != nil {
		return // the corruption was detected
	}
	for _, meta := range intact.List(cluster.Group) {
		want, err := check.ReadSnapshot(intact, meta)
		if err != nil {
			continue
		}
		got, err := check.ReadSnapshot(corrupted, meta)
		file := fmt.Sprintf("snap-%016x-%016x-%016x", meta.Group, meta.Index, meta.Term)
		switch {
		case !bytes.HasPrefix(want, got):
			c.W.Fail("Rot", "n%d's snapshot %s is corrupt,"+
				" and reading it returns wrong bytes among the first %d", m.ID, name, len(got))
		case path.Base(name) == file && err == nil:
			c.W.Fail("Rot", "n%d's snapshot %s is corrupt, but can be read without an error", m.ID, name)
		}
	}
}

// StartsCorrupt reports whether a start failed on corruption that cannot be repaired: the member has no peer, or has
// lost both its WAL and the summary. Its operator then leaves it down.
func StartsCorrupt(m *cluster.Member, err error) bool {
	if m.Host != nil || !m.Disk.Rotten || !errors.Is(err, host.ErrCorrupt) {
		return false
	}
	_, cfg := check.CheckerOf(m.W).ConfigurationOnDisk(m)
	isAlone := func(c raft.Configuration) bool { return len(c.Members) == 1 && c.Members[0].ID == m.ID }
	lastCopy := errors.Is(err, hosterr.ErrNoOtherMember) &&
		(isAlone(cfg) || slices.ContainsFunc(check.CheckerOf(m.W).MayBeInForce(), isAlone))
	lostDisk := errors.Is(err, host.ErrDataDirLost) && m.Disk.RottenLog && !check.HasSummary(m)
	if !lastCopy && !lostDisk {
		return false
	}
	m.W.Reach(record.RotAtStart)
	m.Logf("cannot start: %v", err)
	operator.LeaveDown(m)
	return true
}

// ExcusedByRot reports whether a process has stopped because it needs data that is corrupt. It must heal at its next
// start.
func ExcusedByRot(m *cluster.Member, err error) bool {
	if m.Host == nil || !m.Disk.Rotten || !errors.Is(err, host.ErrCorrupt) {
		return false
	}
	m.DiskFailed = true
	m.W.Reach(record.RotStops)
	return true
}
