package host

import "time"

// suspendDetector detects that the host was suspended, which invalidates leases. The monotonic clock stops during a
// suspend and the wall clock does not, so their difference grows.
type suspendDetector struct {
	ahead time.Duration // how much more the wall clock shows than the monotonic one
}

// suspendMin exceeds the error from reading the two clocks one after the other. A wall clock that is set forward looks
// like a suspend, which is harmless.
const suspendMin = time.Millisecond

// suspended reports whether the monotonic clock has stopped since the last call. Both times count from the same moment.
func (w *suspendDetector) suspended(monotonic, wall time.Duration) bool {
	was := w.ahead
	w.ahead = wall - monotonic
	return w.ahead > was+suspendMin
}
