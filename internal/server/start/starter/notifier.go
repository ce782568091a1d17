package starter

import "github.com/balsa-raft/balsa/internal/node"

// Notifier receives the state changes of a supervised member, for example to report them to a service manager.
type Notifier interface {
	// Waiting reports why the member is not running.
	Waiting(reason error)
	// Follow reports that the member runs.
	Follow(Monitored)
	// Stopping reports that the member is stopping, or why it failed to start.
	Stopping(cause error, restarts bool)
	// Reopening reports that a stopped member is started again.
	Reopening()
}

// Monitored is the part of a running member that a Notifier monitors.
type Monitored interface {
	Ready() <-chan struct{}
	Err() error
	Status() node.Status
}

// noNotifier is a Notifier that reports nothing.
type noNotifier struct{}

func (noNotifier) Waiting(error)        {}
func (noNotifier) Follow(Monitored)     {}
func (noNotifier) Stopping(error, bool) {}
func (noNotifier) Reopening()           {}
