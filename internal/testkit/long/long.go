// Package long keeps the longest tests out of "go test ./...", which must finish within four minutes on two CPUs. They
// run with LONG_TESTS=1 in the environment.
package long

import (
	"flag"
	"os"
	"runtime"
	"strconv"
	"testing"
)

// Test skips a test unless the longest ones are wanted. Call it in the test function itself: .ci/run finds the long
// tests by this call.
func Test(t testing.TB) {
	t.Helper()
	if !wanted() {
		t.Skip("takes long, and runs with LONG_TESTS=1")
	}
}

// Overlap is for the TestMain of a package whose tests mostly wait. It lets two of them share a CPU, unless
// -parallel says otherwise, or the longest ones run.
func Overlap() {
	if !wanted() {
		_ = flag.Set("test.parallel", strconv.Itoa(2*runtime.GOMAXPROCS(0))) // it is a number
	}
}

func wanted() bool { return os.Getenv("LONG_TESTS") != "" }
