package serve

import (
	"context"
	"errors"
	"runtime/debug"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/settings"
	"github.com/balsa-raft/balsa/server"
)

// diskFullWaiter keeps the process alive while its disk is full. It waits for free space, and then the member restarts:
// only recovery can establish what is on disk.
type diskFullWaiter struct {
	settings *settings.Server
	manager  *systemd
	pause    time.Duration // before the next restart, once there seems to be space
	last     time.Time     // when the last wait ended
}

// The pause between restarts doubles while the disk fills up again soon after each. There may be free bytes, but no
// inodes or no quota for this user.
const (
	fullPauseMin = time.Second
	fullPauseMax = time.Minute
)

// awaitSpace returns true when the member can restart, and false when ctx is done.
func (f *diskFullWaiter) awaitSpace(ctx context.Context, cause error) bool {
	log := f.settings.Config.Logger
	log.Error("member stopped: the disk is full", "cause", cause.Error())
	f.pause = min(2*f.pause, fullPauseMax)
	if f.last.IsZero() || time.Since(f.last) > 2*fullPauseMax {
		f.pause = fullPauseMin
	}
	debug.FreeOSMemory() // the stopped member's data
	f.manager.follow(waitingForSpace{})
	err := server.AwaitRoom(ctx, f.settings.Config, cause, f.pause)
	f.manager.follow(reopening{manager: f.manager})
	f.last = time.Now()
	return err == nil
}

// waitingForSpace stands in for the stopped member, so that the systemd watchdog is still fed.
type waitingForSpace struct{}

func (waitingForSpace) Ready() <-chan struct{} {
	ready := make(chan struct{})
	close(ready)
	return ready
}
func (waitingForSpace) Err() error           { return nil }
func (waitingForSpace) Status() balsa.Status { return balsa.Status{} }

// reopenTimeout is how long a member may reopen without progress. It is the TimeoutStartSec of the unit.
const reopenTimeout = 5 * time.Minute

// reopening is the member as systemd sees it while it opens again. The service counts as started by then, so the
// watchdog applies instead of the start timeout, and would kill a start that takes longer than WatchdogSec.
type reopening struct {
	waitingForSpace
	manager *systemd
}

func (r reopening) Err() error {
	r.manager.mu.Lock()
	defer r.manager.mu.Unlock()
	if time.Since(r.manager.lastProgress) > reopenTimeout {
		return errors.New("the restart is making no progress")
	}
	return nil
}
