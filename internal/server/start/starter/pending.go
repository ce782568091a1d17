package starter

import (
	"context"
	"fmt"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/recovery"
)

// An old member of any release stops as soon as a member of a recovered cluster responds to it. So a directory that a
// recovery has created does not run until it is certain that the new cluster replaces the old one (ADR 29).

// askAsPending finds out whether the member of a recovery's plan may start for the first time.
func (s *starter) askAsPending(ctx context.Context) (response, error) {
	plan, err := readAppliedPlan(s.step.State.Dir, recovery.ID(s.step.State.ClusterID))
	if err != nil {
		return response{}, err
	}
	//mutant:true survivor-starts-before-the-chosen-one
	if recovery.ID(s.step.State.Member) == plan.Survivor {
		return s.askAsChosen(ctx, plan), nil
	}
	return s.askForChosen(ctx, plan), nil
}

func readAppliedPlan(dir string, cluster recovery.ID) (*recovery.Plan, error) {
	path := datadir.AppliedPlanPath(dir)
	content, err := bounded.ReadFile(path, recovery.FileBytesMax)
	if err != nil {
		return nil, err
	}
	plan, err := recovery.DecodePlan(content)
	if err == nil && plan.NewCluster != cluster { // a rehearsal's plan would skip the search for the old cluster
		err = fmt.Errorf("it is the plan of cluster %v, not of %v", plan.NewCluster, cluster)
	}
	if err != nil {
		return nil, invalid(`%s: %w; replace it by a copy of the plan that "balsa recover apply" was given`, path, err)
	}
	return plan, nil
}

// askAsChosen looks for a cluster that serves in place of the new one.
func (s *starter) askAsChosen(ctx context.Context, plan *recovery.Plan) response {
	if plan.IsRehearsal() {
		return response{peers: startup.Expected}
	}
	addresses := append(plan.OtherAddresses(plan.Survivor), s.seek(ctx)...)
	var peers []recovery.Peer
	for _, r := range s.survey(ctx, survey.Config{Patience: survey.Long}, s.own(), addresses).Replies {
		if r.IsRunning() {
			peers = append(peers, recovery.Peer{Lookup: r.Self(), HasLeader: r.HasLeader})
		}
	}
	//mutant:false first-start-ignores-the-old-cluster
	if serving := plan.ServingCluster(peers); serving != 0 {
		return response{peers: startup.OtherCluster, cluster: uint64(serving)}
	}
	return response{peers: startup.Expected}
}

// askForChosen finds out whether the new cluster has started. Any member that dials or responds with its ID shows that.
func (s *starter) askForChosen(ctx context.Context, plan *recovery.Plan) response {
	own := s.own()
	addresses := append(plan.VoterAddresses(recovery.ID(own.Member)), s.others()...)
	if v := survey.Judge(own, s.describeAt(ctx, addresses)); v.Peers == startup.Expected {
		return response{peers: v.Peers}
	}
	dir := s.step.State.Dir
	abort := remedy.Args{File: datadir.AppliedPlanPath(dir), Dir: dir}.Do(remedy.AbortRecovery,
		`To return to the old cluster instead, stop this server, and run "{command}"`)
	return response{peers: startup.Silent, cause: fmt.Errorf("a recovery plan was applied, and its chosen survivor, "+
		"%s, has not started the new cluster, or is unreachable. %w", plan.Member(plan.Survivor).Label(), abort.Err())}
}
