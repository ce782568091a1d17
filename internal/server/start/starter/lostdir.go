package starter

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/listener/waiting"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
)

// settleTime is how long a directory that has returned must stay unchanged. A copy may still be filling it.
const settleTime = 2 * time.Second

// hasLostDirectory reports whether a new process would bootstrap a cluster in place of the member that has stopped.
// Only this process knows that there was data, so it must not exit: a service manager would start that new process.
func (s *supervisor) hasLostDirectory(cause error) bool {
	if cause == nil || s.Joins() || condition.Of(cause) == condition.Removed {
		return false
	}
	return !s.hasMember()
}

// hasMember is also true for a directory that cannot be inspected: a start reports that.
func (s *supervisor) hasMember() bool {
	state, err := memberdir.Inspect(s.Dir, "")
	isIncomplete := state.Kind == datadir.Empty || state.Kind == datadir.Restoring ||
		state.Kind == datadir.Unidentified && state.LacksIdentity()
	return err != nil || !isIncomplete
}

// awaitDirectory returns when the data directory has a member again. It creates nothing there, or "mv restored DIR"
// would put the restore into a subdirectory.
func (s *supervisor) awaitDirectory(ctx context.Context, waiter *waiting.Waiter) error {
	cause := fmt.Errorf("the data directory %s was moved, deleted or unmounted while the member was running",
		s.Dir)
	for ctx.Err() == nil {
		if waiter.WaitFor(condition.Lost, cause) {
			s.Logger.Warn("waiting for the data directory to return", "cause", cause.Error(), "advice",
				"put it back, or restore a snapshot there; to start without its data, restart this server")
		}
		before := sizeOf(s.Dir)
		wakeup.Sleep(ctx, settleTime)
		if s.hasMember() && sizeOf(s.Dir) == before {
			break
		}
	}
	return ctx.Err()
}

type treeSize struct{ files, bytes int64 }

// sizeOf measures the member directory. An audit log beside it may keep growing.
func sizeOf(dataDir string) (size treeSize) {
	state, _ := memberdir.Inspect(dataDir, "")
	_ = fs.WalkDir(os.DirFS(state.Dir), ".", func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		if info, err := entry.Info(); err == nil {
			size.files++
			size.bytes += info.Size()
		}
		return nil
	})
	return size
}
