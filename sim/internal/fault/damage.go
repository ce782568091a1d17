package fault

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/record"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/vfs/memfs"
	"github.com/balsa-raft/balsa/wal"
)

// damage is what rot comes to, as far as that can be said at once.
type damage uint8

const (
	harmless        damage = iota // nobody will ever read it, or it can be read all the same
	damagedLog                    // a log that is opened says so
	damagedSnapshot               // a snapshot that is read says so
	damagedFile                   // one of the files with which a member starts
	damagedEnd                    // of what was written last, which cannot be told from an interrupted write
)

func (d damage) String() string {
	return [...]string{
		harmless:        "where nothing is",
		damagedLog:      "in the log",
		damagedSnapshot: "in a snapshot",
		damagedFile:     "in what is read at each start",
		damagedEnd:      "in the end of the log",
	}[d]
}

var damageReached = [...]record.State{
	harmless:        record.RotHarmless,
	damagedLog:      record.RotInLog,
	damagedSnapshot: record.RotInSnapshot,
	damagedFile:     record.RotInFile,
}

// damageOf says what the damage to a file comes to. It opens a copy of the disk, and checks that its reader
// notices the damage. two says that two blocks are damaged, and so perhaps two frames. before is the disk as it
// was.
func damageOf(c *check.Checker, m *cluster.Member, name string, two bool, before *memfs.FS) damage {
	switch path.Dir(name) {
	case cluster.DataDir:
		if strings.HasSuffix(name, ".new") {
			return harmless // this file was not finished
		}
		if path.Base(name) == "history" {
			return harmless // a member starts without it
		}
		return damagedFile
	case cluster.SnapshotsDir:
		if isOfCheckpoint(name) {
			return damagedSnapshot // it is verified again only at a start
		}
		if strings.Contains(path.Base(name), ".") {
			return harmless // this snapshot is not whole yet
		}
		// The disks as they are, and not as they would be after a loss of power: a snapshot that is not synced yet
		// would be gone.
		readDamaged(c, m, name, before.KillClone(), m.Disk.FS.KillClone())
		return damagedSnapshot
	}
	has, err := cluster.ReadImage(m.Disk.FS.CrashClone(memfs.CrashConfig{}), m.LogOptions())
	if errors.Is(err, wal.ErrCorrupt) {
		if !strings.Contains(err.Error(), path.Base(name)) && !strings.Contains(err.Error(), "wal-") {
			c.W.Fail("Rot", "n%d's log is damaged in %s, and it is not said where: %v", m.ID, name, err)
		}
		return damagedLog
	}
	if err != nil {
		c.W.Fail("Rot", "n%d's log is damaged in %s, and is refused for another reason: %v", m.ID, name, err)
		return damagedEnd
	}
	isWhole, lacksEnd := compareLog(c, m, &has, two)
	if isWhole {
		return harmless
	}
	if !lacksEnd {
		c.W.Fail("Rot", "n%d's log is damaged in %s, and is opened with %v as if it were not; durable is %v",
			m.ID, name, &has, &m.Disk.Durable)
	}
	return damagedEnd
}

// isOfCheckpoint reports whether a file is a complete one of a received checkpoint.
func isOfCheckpoint(name string) bool {
	return strings.HasPrefix(path.Base(name), "ckpt-") && !strings.HasSuffix(name, ".part")
}

// compareLog compares a log that was opened with what is durable, and with that and what is being saved. Either it
// is the same, or it may lack the end: the last frame, or the last two. A log that lacks more, and is opened, is a
// failure.
func compareLog(c *check.Checker, m *cluster.Member, has *cluster.Image, two bool) (isWhole, lacksEnd bool) {
	d := &m.Disk
	with := d.Durable.Clone()
	check.Add(&with, c, d.Saving)
	if has.Equal(&d.Durable) || has.Equal(&with) {
		return true, false
	}
	return false, c.LacksLast(d, has, &d.Durable, two) || c.LacksLast(d, has, &with, two)
}

// damageWithout says what a file is needed for that is gone, and checks that a log that is opened without it lacks
// nothing. fs is the disk without the file.
func damageWithout(c *check.Checker, m *cluster.Member, name string, fs *memfs.FS) damage {
	has, err := cluster.ReadImage(fs.KillClone(), m.LogOptions())
	if path.Dir(name) == cluster.SnapshotsDir {
		store, other := openSnapshots(fs.KillClone())
		if err != nil || other != nil {
			return harmless // another file says what is wrong
		}
		for _, meta := range store.List(cluster.Group) {
			if meta.Index+1 >= has.First {
				return harmless // with this snapshot and the log the member has all
			}
		}
		if has.First <= 1 {
			return harmless
		}
		return damagedSnapshot
	}
	if errors.Is(err, wal.ErrCorrupt) {
		return damagedLog
	}
	if err != nil {
		c.W.Fail("Rot", "n%d's log lacks %s, and is refused for another reason: %v", m.ID, name, err)
		return harmless
	}
	if isWhole, lacksEnd := compareLog(c, m, &has, true); !isWhole && !lacksEnd {
		c.W.Fail("Rot", "n%d's log lacks %s, and is opened with %v as if it did not; durable is %v",
			m.ID, name, &has, &m.Disk.Durable)
	}
	return harmless
}

// readDamaged checks that the reader of a damaged snapshot is given a beginning of what it was, and then an error.
// No other byte may come, because a machine may act on what it reads before it reads the end.
func readDamaged(c *check.Checker, m *cluster.Member, name string, before, now *memfs.FS) {
	sound, err := openSnapshots(before)
	if err != nil {
		return
	}
	damaged, err := openSnapshots(now)
	if err != nil {
		return // this says that something is damaged
	}
	for _, meta := range sound.List(cluster.Group) {
		want, err := readSnapshot(sound, meta)
		if err != nil {
			continue
		}
		got, err := readSnapshot(damaged, meta)
		file := fmt.Sprintf("snap-%016x-%016x-%016x", meta.Group, meta.Index, meta.Term)
		switch {
		case !bytes.HasPrefix(want, got):
			c.W.Fail("Rot", "n%d's snapshot %s is damaged,"+
				" and who reads it is given other bytes than were written, after %d", m.ID, name, len(got))
		case path.Base(name) == file && err == nil:
			c.W.Fail("Rot", "n%d's snapshot %s is damaged, and can be read as if it were not", m.ID, name)
		}
	}
}

func openSnapshots(fs *memfs.FS) (*snapshot.Store, error) {
	fs.SetCapacity(0)
	return snapshot.Open(fs, cluster.SnapshotsDir, snapshot.Options{ClusterID: cluster.ClusterID})
}

// readSnapshot returns a snapshot's content up to its end, or up to what cannot be read.
func readSnapshot(store *snapshot.Store, meta snapshot.Meta) ([]byte, error) {
	r, err := store.Read(meta)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// StartsDamaged reports whether a process cannot start because its folder is damaged. Then its operator leaves it
// down.
func StartsDamaged(m *cluster.Member, err error) bool {
	if m.Host != nil || !saysDamaged(m, err) {
		return false
	}
	m.W.Reach(record.RotRefused)
	m.Tell("cannot start: %v", err)
	operator.LeaveDown(m)
	return true
}

// ExcusedByRot reports whether a process has stopped because its folder is damaged.
func ExcusedByRot(m *cluster.Member, err error) bool {
	if m.Host == nil || !saysDamaged(m, err) {
		return false
	}
	m.DiskFailed = true
	m.W.Reach(record.RotStops)
	return true
}

// saysDamaged reports whether an error says that something is damaged, and whether the member has rot.
func saysDamaged(m *cluster.Member, err error) bool {
	if !m.Disk.Rotten {
		return false
	}
	return errors.Is(err, wal.ErrCorrupt) || errors.Is(err, snapshot.ErrCorrupt) ||
		strings.Contains(err.Error(), "corrupt") || strings.Contains(err.Error(), "damaged") ||
		m.Disk.LacksFile && strings.Contains(err.Error(), "the log starts at entry")
}
