package fault

import (
	"errors"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// diskFault is what is to go wrong on a member's disk.
type diskFault struct {
	readsUntilError int    // zero: no read fails
	operations      uint64 // at which something could have been ambushed, ever: see ambushDisk
}

var diskFaults = cluster.NewNote[diskFault]()

// MendDisk lets no more reads fail.
func MendDisk(m *cluster.Member) { diskFaults.Of(m).readsUntilError = 0 }

// harmSlowDisk makes a member's disk slow for a while.
func harmSlowDisk(w *cluster.World, m *cluster.Member) {
	w.Strikes(plan.FaultSlowDisk, m)
	m.Disk.Slow = loop.Pick(w.Rand, 200*time.Millisecond, 2*time.Second, 20*time.Second)
	m.Disk.SlowUntil = w.Now + loop.Between(w.Rand, 0, 40*time.Second)
	m.Tell("has a disk that takes up to %v until %v", m.Disk.Slow, m.Disk.SlowUntil)
}

// harmDisk fails one of the next operations that change a member's disk. If it is of the log, the member must stop
// for good. If it is of a snapshot that is written or received, it may cost that snapshot, and nothing else.
func harmDisk(w *cluster.World, m *cluster.Member) {
	if m.Up {
		arm(m, cluster.Strike{In: 1 + w.Rand.IntN(10)})
	}
}

// harmRead fails one of the next reads of a member's disk; perhaps a read of its next start. What cannot be read
// must not be taken for absent: the member stops, or its start fails. A snapshot's stream ends, and another
// one starts.
func harmRead(w *cluster.World, m *cluster.Member) {
	diskFaults.Of(m).readsUntilError = 1 + w.Rand.IntN(loop.Pick(w.Rand, 1, 4, 20))
	if m.Up && w.Chance(300) {
		kill(w, m, cluster.Death{})
	}
}

// FailReads sees every operation on a disk that changes nothing, and fails the one that harmRead has chosen.
func FailReads(m *cluster.Member, op memfs.Op, name string) error {
	if op == memfs.OpReadAt && !cluster.OfSnapshots(name) {
		rotRead(m)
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
	m.Tell("the disk fails to %v %s", op, name)
	m.Disk.MayReport = true
	switch {
	case m.Host == nil:
		w.Reach(record.ReadRefused)
	case m.Part == host.PartRest: // the scrubber must not stop the member
		return syscall.EIO
	case cluster.OfSnapshots(name) && m.Part != host.PartApplier:
		w.Reach(record.ReadOfSnapshot) // the stream ends, and the member goes on
		return syscall.EIO
	default:
		w.Reach(record.ReadStops)
	}
	m.DiskFailed = true
	return syscall.EIO
}

// harmFull leaves a disk with little space, or with none. A log that gets no segment stops its member, and a start
// fails; both for lack of space, and for nothing else. A snapshot that finds no space is given up, and the log
// is kept. With space all goes on.
func harmFull(w *cluster.World, m *cluster.Member) {
	room := w.Rand.Int64N(1 + loop.Pick[int64](w.Rand, 0, 600, 10_000, 100_000))
	beginFull(m)
	m.Disk.FS.SetCapacity(max(1, m.Disk.FS.Used()+room))
	m.Tell("has a disk with room for %d bytes", room)
	fillNames(m)
	fillEmbedded(m)
	freeSpaceLater(m)
}

// beginFull records that a disk has little space from now on.
func beginFull(m *cluster.Member) {
	m.W.Report.Full++
	m.W.Strikes(plan.FaultFull, m)
	m.Disk.Full++
	m.Disk.IsFull = true
}

// freeSpaceLater frees space on a full disk after a while; or never, and then the disk has space when everything is
// mended.
func freeSpaceLater(m *cluster.Member) {
	w := m.W
	if w.Chance(300) {
		return
	}
	full := m.Disk.Full
	w.After(loop.Between(w.Rand, 0, loop.Pick(w.Rand, 5*time.Second, 60*time.Second)), func() {
		if m.Disk.Full == full {
			operator.MakeRoom(m)
		}
	})
}

// ExcusedByRoom reports whether a process has stopped, or cannot start, because its disk is full.
func ExcusedByRoom(m *cluster.Member, err error) bool {
	if !LacksRoom(m, err) {
		return false
	}
	if m.Host == nil {
		m.W.Reach(record.FullRefused)
	} else {
		m.DiskFailed = true
		m.W.Reach(record.FullStops)
	}
	return true
}

// LacksRoom reports whether an error says that the disk is full, and whether that is true. It is also true if the
// disk was full while this process ran: the process's shard hears of the error later.
func LacksRoom(m *cluster.Member, err error) bool {
	return (m.Disk.IsFull || m.Disk.WasFull == m.Incarnation) && errors.Is(err, syscall.ENOSPC)
}

// fillNames sometimes leaves a full disk without space for names, for some seconds.
//
// A disk may have space for bytes and none for names: no inode is left, or a directory needs another block. Then no
// file or directory can be made or renamed, and what was changed in a directory cannot be synced. This does not last,
// because a member that cannot start meets nothing else.
func fillNames(m *cluster.Member) {
	w, full := m.W, m.Disk.Full
	w.With(w.Stream(plan.OfNames, uint64(m.ID), uint64(full)), func() {
		if m.Disk.NoNames = w.Chance(300); !m.Disk.NoNames {
			return
		}
		m.Tell("has no room for names on its disk")
		w.After(loop.Between(w.Rand, 0, 10*time.Second), func() {
			if m.Disk.Full == full {
				m.Disk.NoNames = false
			}
		})
	})
}

// FailNames sees every operation that changes a disk, and fails those that need space for names where there is
// none.
func FailNames(m *cluster.Member, op memfs.Op, name string) error {
	if !m.Disk.NoNames || !m.W.Chaos {
		return nil
	}
	at, ok := needNames[op]
	if !ok {
		return nil
	}
	if op == memfs.OpMkdirAll {
		if _, err := m.Disk.FS.KillClone().List(name); err == nil {
			return nil // the directory is there
		}
	}
	m.Tell("the disk has no room to %v %s", op, name)
	m.W.Strikes(plan.FaultFull, m)
	m.W.Reach(at)
	return syscall.ENOSPC
}

// needNames has the operations that need space for names, and what is reached when they fail.
var needNames = map[memfs.Op]record.State{
	memfs.OpCreate:   record.FullCreate,
	memfs.OpRename:   record.FullRename,
	memfs.OpSyncDir:  record.FullSyncDir,
	memfs.OpMkdirAll: record.FullMkdir,
}
