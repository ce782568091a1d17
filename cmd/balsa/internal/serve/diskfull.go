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

// diskFullWaiter keeps a server whose disk is full from ending. It waits for room, and then the member starts again: only a
// start can tell from the disk what is there.
type diskFullWaiter struct {
	settings *settings.Server
	manager  *systemd
	pause    time.Duration // before the next start, if there seems to be room
	last     time.Time     // when the last wait ended
}

// The pause between two starts doubles while the disk is full again soon after each. There may be room by the count of
// its bytes, and none for new files or for this user.
const (
	fullPauseMin = time.Second
	fullPauseMax = time.Minute
)

// awaitSpace returns true when the member can start again, and false when ctx ends.
func (f *diskFullWaiter) awaitSpace(ctx context.Context, cause error) bool {
	log := f.settings.Config.Logger
	log.Error("this member has stopped, because its disk is full", "cause", cause.Error())
	f.pause = min(2*f.pause, fullPauseMax)
	if f.last.IsZero() || time.Since(f.last) > 2*fullPauseMax {
		f.pause = fullPauseMin
	}
	debug.FreeOSMemory() // the data of the member that has ended
	f.manager.follow(waitingForSpace{})
	err := server.AwaitRoom(ctx, f.settings.Config, cause, f.pause)
	f.manager.follow(reopening{manager: f.manager})
	f.last = time.Now()
	return err == nil
}

// waitingForSpace is the member as systemd sees it while there is none: it lives, and systemd need do nothing.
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
		return errors.New("the start makes no progress")
	}
	return nil
}
