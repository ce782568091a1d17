package member

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// FaultDetector says why a quorum cannot rely on this member, for all health checks. It is safe for concurrent use.
type FaultDetector struct{ *part.Base }

// Faults are the reasons why a quorum cannot rely on this member now. Each is nil unless it applies.
//
// Every health check reports them, even while the member serves its clients through a proxy. If one passed, a rolling
// restart would stop a member that the quorum depends on. Liveness checks ignore them, since a restart cures none.
type Faults struct {
	NoLeader      error
	Repair        error
	WritesStalled error
	Stalled       error
	CatchingUp    error // after a start
	Promoting     error // clients see a voter, but Raft does not count it yet
}

var (
	errWritesStalled = errors.New("balsa: no write can commit, because too many voters have a stalled WAL")
	errPromoting     = errors.New("balsa: this member does not vote yet: its promotion is pending")
)

// Detect never waits for the store or a peer. st is the node's status.
func (s *FaultDetector) Detect(st node.Status) Faults {
	f, v := Faults{CatchingUp: s.Node.CheckCaughtUp()}, s.Health.View()
	if st.Leader == 0 {
		f.NoLeader = rpctypes.ErrNoLeader
	}
	if st.Repair != nil {
		f.Repair = errors.New("balsa: needs repair: " + st.Repair.Error())
	}
	if v.WritesStalled {
		f.WritesStalled = errWritesStalled
	}
	if v.Self.IsStalled() || v.Self.HasStoppedApplying() {
		f.Stalled = fmt.Errorf("balsa: this member is stalled (%s)", v.Self.Stalled)
	}
	isSelfPromoting := func(m node.Member) bool { return m.ID == st.ID && m.Promoting }
	if slices.ContainsFunc(st.Members, isSelfPromoting) && !part.IsSwitching(st) {
		f.Promoting = errPromoting
	}
	return f
}

// All returns the faults that apply.
func (f Faults) All() []error {
	all := []error{f.NoLeader, f.Repair, f.WritesStalled, f.Stalled, f.CatchingUp, f.Promoting}
	return slices.DeleteFunc(all, func(err error) bool { return err == nil })
}

// AwaitHealthy waits until this member has no fault. If ctx ends first, it returns one of them.
func (s *FaultDetector) AwaitHealthy(ctx context.Context) error {
	for s.Node.Err() == nil {
		faults := s.Detect(s.Node.Status()).All()
		if len(faults) == 0 {
			return nil
		}
		if !wakeup.Sleep(ctx, s.HeartbeatInterval) {
			return faults[0]
		}
	}
	return s.Node.Err()
}
