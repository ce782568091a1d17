package hashicorp

import (
	"runtime"
	"slices"
)

// An FSM may call Raft, and such a call must not wait for the FSM. hashicorp/raft's methods take no context, so only
// the call stack identifies the caller.

// call runs f, which may call the FSM, with the lock held.
func (m *machine) call(f func() error) error {
	m.lock()
	defer m.unlock()
	return markStack(f)
}

//go:noinline
func markStack(f func() error) error { return f() }

// stackMark is the return address that markStack leaves on the stack.
var stackMark = func() uintptr {
	var pc [1]uintptr
	markStack(func() error { runtime.Callers(2, pc[:]); return nil })
	return pc[0]
}()

// isCaller reports whether this goroutine is inside a method of an FSM. That may be the FSM of another Raft, if this
// one is busy too.
func (m *machine) isCaller() bool {
	if len(m.calling) == 0 {
		return false
	}
	var stack [64]uintptr
	for skip := 0; ; skip += len(stack) {
		n := runtime.Callers(skip, stack[:])
		if found := slices.Contains(stack[:n], stackMark); found || n < len(stack) {
			return found
		}
	}
}
