package serve

import (
	"context"
	"runtime/debug"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/settings"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/systemd"
	"github.com/balsa-raft/balsa/server"
)

// diskFullWaiter keeps the process alive while its disk is full. It waits for free space, and then the member restarts:
// only recovery can establish what is on disk.
type diskFullWaiter struct {
	settings *settings.Server
	notifier *systemd.Notifier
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
	err := f.notifier.WhileDiskFull(func() error { return server.AwaitRoom(ctx, f.settings.Config, cause, f.pause) })
	f.last = time.Now()
	return err == nil
}
