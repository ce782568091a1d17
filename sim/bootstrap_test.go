package sim

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/operator"
)

// evidenceOf returns what a server with an empty disk learns, while no running member has a log.
func evidenceOf(m *cluster.Member) startup.Evidence {
	e := startup.Evidence{IsArchiveEmpty: true}
	for _, o := range m.W.Members[:m.W.Knobs.Members] {
		switch {
		case o == m:
		case o.Wiped:
			e.Others = append(e.Others, startup.NoLog)
		default:
			e.Others = append(e.Others, startup.NoReport)
		}
	}
	return e
}

// TestWipedMajorityWaits: two members lose their disks while the third is down. If they start regardless of a server's
// rule, as the library's members do, the checker finds a second cluster.
func TestWipedMajorityWaits(t *testing.T) {
	t.Parallel()
	for survivor := range 3 {
		for _, followsRule := range []bool{true, false} {
			w := idleCluster(t, uint64(survivor+1))
			for i, m := range w.Members[:3] {
				if i == survivor {
					m.Die(cluster.Death{Power: true})
				} else {
					operator.Lose(m)
				}
			}
			for _, m := range w.Members[:3] {
				if m.Wiped && (!followsRule || evidenceOf(m).MayBootstrap()) {
					m.Restart()
				}
			}
			w.Run(w.Now+10*w.Knobs.ElectionTimeout(), nil)
			if isSafe := w.Failure == nil; isSafe != followsRule {
				t.Errorf("n%d survives; with the rule: %t; failure: %v", survivor+1, followsRule, w.Failure)
			}
		}
	}
}
