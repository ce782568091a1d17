package e2e

import (
	"runtime"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// TestReleasedFixtures starts a server on each marker file and each interrupted directory swap that a release has left.
// It must exit with the same code as the release did, or serve the same keys, take a write, and keep it over a restart.
func TestReleasedFixtures(t *testing.T) {
	if released.Recording() != "" {
		t.Skip("internal/dev/released/recorder records the fixtures")
	}
	long.Test(t)
	// A start mostly waits for timeouts. With t.Parallel, which allows one for each CPU, the CPUs would be idle.
	slots := make(chan struct{}, 4*runtime.GOMAXPROCS(0))
	var running sync.WaitGroup
	defer running.Wait()
	for _, r := range released.Since(t, "0.3.0") {
		for _, f := range r.Fixtures(t) {
			for _, s := range f.Starts {
				slots <- struct{}{}
				running.Go(func() {
					defer func() { <-slots }()
					t.Run(r.Name+"/"+f.Name+"/"+s.Name, func(t *testing.T) { f.Check(t, binary(t), s) })
				})
			}
		}
	}
}
