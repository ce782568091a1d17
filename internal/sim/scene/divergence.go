package scene

import (
	"errors"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
)

// divergence names the member that has misapplied a command.
type divergence struct{ member *cluster.Member }

var divergenceOf = cluster.NewNote[divergence]()

// StopsDiverged handles a member that stops with host.ErrDiverged. It fails the run unless the member has diverged.
func StopsDiverged(m *cluster.Member, err error) bool {
	if !errors.Is(err, host.ErrDiverged) {
		return false
	}
	if divergenceOf.Of(m.W).member != m {
		m.W.Fail("Fail Stop", "n%d has applied every command correctly, and stops: %v", m.ID, err)
	}
	m.Die(cluster.Death{Power: true})
	return true
}

// demandDivergence makes one voter misapply one command, after which the cluster is idle. That member must stop within
// a minute, and stay stopped. The others must be able to replace it.
func demandDivergence(w *cluster.World) {
	w.Run(w.MendedAt+w.Knobs.LateMax, nil)
	if awaitConverged(w); w.Failure != nil {
		return
	}
	voters := check.Voters(w)
	m := loop.Pick(w.Rand, voters...)
	divergenceOf.Of(w).member, m.Machine.Misapplies = m, true
	serveClients(w, voters[:1], w.Patience())
	w.Run(w.Now+time.Minute, func() bool { return !m.Up })
	if w.Failure == nil && m.Up {
		w.Fail("Liveness", "n%d has applied a command wrongly, and still runs after a minute: %v", m.ID, m)
	}
	if w.Failure != nil {
		return
	}
	if m.Restart(); m.Up {
		w.Fail("Fail Stop", "n%d has diverged, and starts again", m.ID)
		return
	}
	replaceDisk(w, m)
	divergenceOf.Of(w).member = nil
}
