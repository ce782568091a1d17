package cluster

import (
	"maps"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// A durable state machine does not apply commands again after a restart, so their responses must come from elsewhere.
// Which local sources a member has is drawn from a separate stream, which leaves the other draws of a run as they are.

// ResultsDir has the responses that a clean stop has saved.
const ResultsDir = DataDir + "/" + datadir.ResultsDir

// StoresResults reports whether the durable state machines of a run keep their responses, as one in three does.
func StoresResults(w *World) bool { return w.Stream(plan.OfResults, 0, 0).IntN(3) == 0 }

// storeResult stores the response to a session command. A record that outlives its command's effect does no harm,
// because the host loads only those up to the applied index.
func (r *Register) storeResult(e *host.Entry) {
	d := &r.M.Disk
	if !r.IsDurable() || !StoresResults(r.M.W) {
		return
	}
	if d.Results == nil {
		d.Results = map[raft.Index][]byte{}
	}
	d.Results[e.Index] = e.Response.Record(e.Index)
}

// LoadResult implements host.ResultStore.
func (r durableRegister) LoadResult(i raft.Index) ([]byte, error) { return r.M.Disk.Results[i], nil }

// DeleteResults implements host.ResultStore.
func (r durableRegister) DeleteResults(through raft.Index) error {
	maps.DeleteFunc(r.M.Disk.Results, func(i raft.Index, _ []byte) bool { return i <= through })
	return nil
}

// saveResults lets half of the processes that are killed between two steps save their responses, as a clean stop does.
// It reports whether this one has.
func (m *Member) saveResults(d Death) bool {
	isIdle := m.Group != nil && m.Part == host.PartCount && m.Group.Err() == nil
	if d.Power || !isIdle || m.W.Stream(plan.OfResults, uint64(m.ID), uint64(m.Incarnation)).IntN(2) == 0 {
		return false
	}
	m.Disk.FS.SetHook(nil) // a fault must not kill the process a second time
	defer m.Disk.FS.SetHook(m.hook)
	return m.Group.SaveResults() == nil
}
