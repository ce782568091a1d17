package api_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// TestAbortInterruptsClose: Abort does not wait for the leadership transfer of a Close, and ends that Close too.
func TestAbortInterruptsClose(t *testing.T) {
	for _, kind := range []string{"node", "group", "host"} {
		withFleet(t, 2, func(t *testing.T, f *bubbleFleet) {
			var members []member
			for i := range f.hosts {
				if kind == "node" {
					machine := &adder{}
					n := started(balsa.Open(t.Context(), f.config(i), machine))(t)
					members = append(members, member{n, machine})
				} else {
					f.startHosts(i)
					members = append(members, f.join(i, balsa.GroupConfig{ID: 7, Members: f.members}))
				}
			}
			members[0].add(t, 1, 1)
			time.Sleep(10 * time.Second) // until the preferred member leads
			members[0].add(t, 1, 2)
			leader := members[0].Status().Leader - 1
			var stopping interface {
				Close() error
				Abort() error
			} = members[leader]
			if kind == "host" {
				stopping = f.hosts[leader]
			}
			f.g.net.BothWays("1", "2", memnet.Link{Delay: time.Minute})

			start, closed := time.Now(), make(chan error)
			go func() { closed <- stopping.Close() }()
			synctest.Wait()
			f.g.must(stopping.Abort())
			f.g.must(<-closed)
			if took := time.Since(start); took > 100*time.Millisecond {
				t.Errorf("%s: Abort and Close took %v of simulated time", kind, took)
			}
		})
	}
}
