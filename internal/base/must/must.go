// Package must holds the assertions that stay on in production.
//
// An assertion states what the program itself guarantees, so it fails only if Balsa has a bug. The process must then
// stop: a consensus core with a broken invariant can only make things worse. External input (from a peer, a file or a
// client) is never asserted. It is validated, and rejected with an error.
package must

import "fmt"

// Be panics unless cond holds. The format says what must hold, and has the values that broke it. The values are
// boxed on every call. Where that costs too much, use Be1 or Be2.
func Be(cond bool, format string, args ...any) {
	if !cond {
		fail(format, args...)
	}
}

// Be1 is Be with one value, which costs nothing while cond holds.
func Be1[A any](cond bool, format string, a A) {
	if !cond {
		fail(format, a)
	}
}

// Be2 is Be with two values, which cost nothing while cond holds.
func Be2[A, B any](cond bool, format string, a A, b B) {
	if !cond {
		fail(format, a, b)
	}
}

//go:noinline
func fail(format string, args ...any) {
	panic("balsa: broken invariant: " + fmt.Sprintf(format, args...))
}
