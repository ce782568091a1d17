package serverlog

import "sync"

// The open log files of a process are registered here for its SIGHUP handler. This package handles no signal itself,
// because those of an embedded server belong to the application.

var registered sync.Map // the set of each *func()

// OnReopen makes All call reopen. A call may still be in flight after unregister has returned.
func OnReopen(reopen func()) (unregister func()) {
	registered.Store(&reopen, nil)
	return func() { registered.Delete(&reopen) }
}

// ReopenAll reopens every log file.
func ReopenAll() {
	for reopen := range registered.Range {
		(*reopen.(*func()))()
	}
}
