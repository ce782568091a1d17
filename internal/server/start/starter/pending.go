package starter

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/recovery"
)

// An old member of any release stops as soon as a member of a recovered cluster responds to it. So a directory that a
// recovery has created does not run until it is certain that the new cluster replaces the old one (ADR 29).

// oldClusterTimeout bounds each query of the chosen survivor. With TLS, one takes three round trips to the other site.
const oldClusterTimeout = 3 * time.Second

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
	addresses := withoutDuplicates(plan.OtherAddresses(plan.Survivor), s.seek(ctx))
	var peers []recovery.Peer
	for _, reply := range peerquery.AskAll(addresses, func(address string) (recovery.Peer, error) {
		return s.describeOldPeer(ctx, plan, address)
	}) {
		if reply.Err == nil {
			peers = append(peers, reply.Value)
		}
	}
	//mutant:false first-start-ignores-the-old-cluster
	if serving := plan.ServingCluster(peers); serving != 0 {
		return response{peers: startup.OtherCluster, cluster: uint64(serving)}
	}
	return response{peers: startup.Expected}
}

func (s *starter) describeOldPeer(ctx context.Context, plan *recovery.Plan, address string) (recovery.Peer, error) {
	peer := func(form string) (wire.Answer, error) {
		ctx, cancel := context.WithTimeout(ctx, s.RTT().Timeout(oldClusterTimeout, rtt.Query))
		defer cancel()
		return s.peerAt(ctx, address)(form)
	}
	identity, err := peerquery.Peer(peer).Identify()
	old := datadir.Identity{ClusterID: uint64(plan.Chosen().Cluster), Member: s.step.State.Member}
	if err != nil || identity.Cluster != old.ClusterID {
		return recovery.Peer{Lookup: identity}, err
	}
	state, _ := askReplaceState(peer, old) // without a response, the peer still counts toward a quorum
	return recovery.Peer{Lookup: identity, HasLeader: state.HasQuorum()}, nil
}

// askForChosen finds out whether the new cluster has started. Any member that dials or responds with its ID shows that.
func (s *starter) askForChosen(ctx context.Context, plan *recovery.Plan) response {
	own := s.step.State.Identity
	if len(s.callers()) > 0 {
		return response{peers: startup.Expected}
	}
	addresses := withoutDuplicates(plan.VoterAddresses(recovery.ID(own.Member)), s.others())
	for _, reply := range askAll(ctx, addresses, s.askTimeout(), s.identify) {
		// Without a configuration, the peer has not heard from the chosen survivor.
		if reply.Value.Cluster == own.ClusterID && reply.Value.Version > 0 {
			return response{peers: startup.Expected}
		}
	}
	dir := s.step.State.Dir
	abort := remedy.Args{File: datadir.AppliedPlanPath(dir), Dir: dir}.Do(remedy.AbortRecovery,
		`To return to the old cluster instead, stop this server, and run "{command}"`)
	return response{peers: startup.Silent, cause: fmt.Errorf("a recovery plan was applied, and its chosen survivor, "+
		"%s, has not started the new cluster, or is unreachable. %w", plan.Member(plan.Survivor).Label(), abort.Err())}
}

func withoutDuplicates(lists ...[]string) []string {
	all := slices.Concat(lists...)
	slices.Sort(all)
	return slices.Compact(all)
}
