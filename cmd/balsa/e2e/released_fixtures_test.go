package e2e

import (
	"os"
	"path/filepath"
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

// TestReleasedDowngradeFile: a member that does not start with this file has all of its keys once the file is deleted.
func TestReleasedDowngradeFile(t *testing.T) {
	long.Test(t)
	t.Parallel()
	for _, name := range []string{"0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0"} {
		f := released.Named(t, name).Fixture(t, "downgrade")
		p := released.Program{Binary: binary(t), Dir: f.Unpack(t)}
		noError(t, os.Remove(filepath.Join(released.MemberDir(p.Dir), "downgrade")))
		if o := f.Try(t, p, released.Start{}); o.Exit != 0 || len(o.Lost) > 0 {
			t.Errorf("%s: %+v", name, o)
		}
	}
}
