package fault

import (
	"errors"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/storage/badsector"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// diskFault is the state of fault injection on a member's disk.
type diskFault struct {
	readsUntilError int    // zero if no read is to fail
	operations      uint64 // disk operations so far that could have been ambushed: see ambushDisk
}

var diskFaults = cluster.NewNote[diskFault]()

// MendDisk cancels a pending read error.
func MendDisk(m *cluster.Member) { diskFaults.Of(m).readsUntilError = 0 }

// injectSlowDisk makes a member's disk slow for a while.
func injectSlowDisk(w *cluster.World, m *cluster.Member) {
	w.Strikes(plan.FaultSlowDisk, m)
	m.Disk.Slow = loop.Pick(w.Rand, 200*time.Millisecond, 2*time.Second, 20*time.Second)
	m.Disk.SlowUntil = w.Now + loop.Between(w.Rand, 0, 40*time.Second)
	m.Logf("has a disk that takes up to %v until %v", m.Disk.Slow, m.Disk.SlowUntil)
}

// injectDiskError fails one of the next operations that change a member's disk. An error in the log must stop the
// member. An error in a snapshot being written or received may lose that snapshot, but nothing else.
func injectDiskError(w *cluster.World, m *cluster.Member) {
	if m.Up {
		arm(m, cluster.Strike{In: 1 + w.Rand.IntN(10)})
	}
}

// injectReadError fails one of the next reads of a member's disk, possibly during its next start. Unreadable data must
// not be treated as absent: the member stops, or fails to start. A snapshot stream is aborted and restarted.
func injectReadError(w *cluster.World, m *cluster.Member) {
	diskFaults.Of(m).readsUntilError = 1 + w.Rand.IntN(loop.Pick(w.Rand, 1, 4, 20))
	if m.Up && w.Chance(300) {
		kill(w, m, cluster.Death{})
	}
}

// FailReads sees every read-only disk operation, and fails the one that injectReadError has chosen.
func FailReads(m *cluster.Member, op memfs.Op, name string) error {
	if op == memfs.OpReadAt && !cluster.OfSnapshots(name) {
		corruptNextRead(m)
	}
	faults := diskFaults.Of(m)
	if faults.readsUntilError == 0 || op == memfs.OpLock {
		return nil
	}
	if faults.readsUntilError--; faults.readsUntilError > 0 {
		return nil
	}
	w := m.W
	w.Mix(uint64(op))
	w.Report.ReadErrors++
	w.Strikes(plan.FaultReadError, m)
	m.Logf("the disk fails to %v %s", op, name)
	m.Disk.MayReport = true
	switch {
	case m.Host == nil:
		w.Reach(record.ReadAtStart)
	case m.Part == host.PartRest: // the scrubber must not stop the member
		return badsector.ErrTransient
	case cluster.OfSnapshots(name) && m.Part != host.PartApplier:
		w.Reach(record.ReadOfSnapshot) // the stream is aborted, and the member keeps running
		return badsector.ErrTransient
	default:
		w.Reach(record.ReadStops)
	}
	m.DiskFailed = true
	return badsector.ErrTransient
}

// injectFullDisk leaves a disk with little or no free space. A member that cannot allocate a log segment stops or fails
// to start, with ENOSPC and no other error. A snapshot that runs out of space is abandoned, and the log is kept.
// Everything must recover once space is freed.
func injectFullDisk(w *cluster.World, m *cluster.Member) {
	free := w.Rand.Int64N(1 + loop.Pick[int64](w.Rand, 0, 600, 10_000, 100_000))
	markFull(m)
	m.Disk.FS.SetCapacity(max(1, m.Disk.FS.Used()+free))
	m.Logf("has a disk with room for %d bytes", free)
	exhaustInodes(m)
	fillEmbedded(m)
	freeSpaceLater(m)
}

// markFull records that a disk is now short of space.
func markFull(m *cluster.Member) {
	m.W.Report.Full++
	m.W.Strikes(plan.FaultFull, m)
	m.Disk.Full++
	m.Disk.IsFull = true
}

// freeSpaceLater usually frees space on a full disk after a while. Otherwise it stays full until all faults are healed.
func freeSpaceLater(m *cluster.Member) {
	w := m.W
	if w.Chance(300) {
		return
	}
	full := m.Disk.Full
	w.After(loop.Between(w.Rand, 0, loop.Pick(w.Rand, 5*time.Second, 60*time.Second)), func() {
		if m.Disk.Full == full {
			operator.FreeSpace(m)
		}
	})
}

// ExcusedByFullDisk reports whether a process has stopped, or cannot start, because its disk is full.
func ExcusedByFullDisk(m *cluster.Member, err error) bool {
	if !LacksSpace(m, err) {
		return false
	}
	if m.Host == nil {
		m.W.Reach(record.FullAtStart)
	} else {
		m.DiskFailed = true
		m.W.Reach(record.FullStops)
	}
	return true
}

// LacksSpace reports whether err is ENOSPC and the disk is indeed full. It also counts if the disk was full earlier in
// this process, because the shard learns of the error with a delay.
func LacksSpace(m *cluster.Member, err error) bool {
	return (m.Disk.IsFull || m.Disk.WasFull == m.Incarnation) && errors.Is(err, syscall.ENOSPC)
}

// exhaustInodes sometimes leaves a full disk without space for directory entries, for a few seconds.
//
// A disk may have space for data but not for names: it is out of inodes, or a directory needs another block. Then
// nothing can be created or renamed, and directory changes cannot be synced. The fault is brief, because a member that
// cannot start exercises nothing else.
func exhaustInodes(m *cluster.Member) {
	w, full := m.W, m.Disk.Full
	w.With(w.Stream(plan.OfNames, uint64(m.ID), uint64(full)), func() {
		if m.Disk.NoNames = w.Chance(300); !m.Disk.NoNames {
			return
		}
		m.Logf("has no room for names on its disk")
		w.After(loop.Between(w.Rand, 0, 10*time.Second), func() {
			if m.Disk.Full == full {
				m.Disk.NoNames = false
			}
		})
	})
}

// FailNames sees every operation that changes a disk, and fails directory operations while Disk.NoNames is set.
func FailNames(m *cluster.Member, op memfs.Op, name string) error {
	if !m.Disk.NoNames || !m.W.Chaos {
		return nil
	}
	at, ok := directoryOps[op]
	if !ok {
		return nil
	}
	if op == memfs.OpMkdirAll {
		if _, err := m.Disk.FS.KillClone().List(name); err == nil {
			return nil // the directory already exists
		}
	}
	m.Logf("the disk has no room to %v %s", op, name)
	m.W.Strikes(plan.FaultFull, m)
	m.W.Reach(at)
	return syscall.ENOSPC
}

// directoryOps maps the operations that need space in a directory to the coverage state that their failure reaches.
var directoryOps = map[memfs.Op]record.State{
	memfs.OpCreate:   record.FullCreate,
	memfs.OpRename:   record.FullRename,
	memfs.OpSyncDir:  record.FullSyncDir,
	memfs.OpMkdirAll: record.FullMkdir,
}
