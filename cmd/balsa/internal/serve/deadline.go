package serve

import (
	"log/slog"
	"os"
	"time"
)

// closeTimeout is Kubernetes' default grace period.
const closeTimeout = 30 * time.Second

// exitUnlessClosed ends the process if the member hangs in its shutdown, as on a stalled disk. With
// --shutdown-quorum-wait, the service manager's own timeout is too long for that.
func exitUnlessClosed(closed <-chan struct{}, log *slog.Logger) {
	select {
	case <-closed:
	case <-time.After(closeTimeout):
		time.AfterFunc(time.Second, func() { os.Exit(1) }) // the log is asynchronous, and may be stalled too
		log.Error("shutdown timed out: exiting", "timeout", closeTimeout, "advice", "check the disk")
	}
}
