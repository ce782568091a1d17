package hashicorp

import (
	"errors"
	"log/slog"
	"runtime"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa"
)

// Balsa stops a node whose WAL write has failed (ADR 5), but applications expect a server to outlast a full disk. So
// the adapter opens a new node on the same directory. The FSM keeps its state, and skips what it has applied.

func isDiskFull(err error) bool {
	const handleDiskFull, diskFull = syscall.Errno(39), syscall.Errno(112) // Windows does not return ENOSPC
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) ||
		runtime.GOOS == "windows" && (errors.Is(err, handleDiskFull) || errors.Is(err, diskFull))
}

// suspended is the state of a server that has started on a full disk, and has no node yet.
type suspended struct {
	err    error
	status balsa.Status
}

// openOrSuspend opens the first node. If the disk is full, a server with data starts without one.
func (r *Raft) openOrSuspend() error {
	err := r.open(r.config)
	if !isDiskFull(err) {
		return err
	}
	stored, inspectErr := balsa.InspectDataDir(r.config)
	restored := r.machine.applied >= stored.SnapshotIndex // applications read the FSM as soon as NewRaft returns
	if inspectErr != nil || stored.LastIndex == 0 || !restored {
		return err
	}
	r.machine.resumed = true
	r.suspended = suspended{err, balsa.Status{
		ID: r.config.ID, Cluster: stored.Cluster, Role: "follower", Term: stored.LastTerm, Members: stored.Members,
		LastIndex: stored.LastIndex, CommitIndex: stored.SnapshotIndex, AppliedIndex: stored.SnapshotIndex,
	}}
	return nil
}

// resume replaces a node that a full disk has stopped.
func (r *Raft) resume(old *node) error {
	r.resumedIndex.Store(r.AppliedIndex())
	r.machine.lock()
	broken := r.machine.broken
	r.machine.resumed = true
	r.machine.unlock()
	if broken != nil {
		return broken
	}
	return r.reopenWhileFull(old.Err())
}

// reopenWhileFull retries to open the node for as long as the last error, at first err, reports a full disk.
func (r *Raft) reopenWhileFull(err error) error {
	if isDiskFull(err) {
		logWithTimeout(r.config.Logger, slog.LevelError, "suspended the server because the disk is full",
			"error", err, "advice", "free space; the server resumes by itself")
	}
	for isDiskFull(err) {
		// Each attempt reads the WAL. Without the factor, a long one would keep the disk busy.
		if !sleep(r.ctx, max(r.conf.HeartbeatTimeout, min(2*r.openTook, reopenPauseMax))) {
			return r.ctx.Err()
		}
		err = r.open(r.config)
	}
	return err
}

// reopenPauseMax bounds how long a slow attempt delays the next one.
const reopenPauseMax = 10 * time.Second
