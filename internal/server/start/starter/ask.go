package starter

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
)

// askTimeout bounds a query that is optional for startup. A peer that is down may delay the start by that much.
func (s *starter) askTimeout() time.Duration { return s.RTT().Timeout(time.Second, rtt.Query) }

// joinTimeout bounds a required query, or several to a peer that has just responded.
func (s *starter) joinTimeout() time.Duration { return s.RTT().Timeout(5*time.Second, rtt.Procedure) }

// response is what the other members report about this server.
type response struct {
	peers           startup.Peers
	cluster, member uint64   // member is zero unless this server should start as that member
	cause           error    // the reason to wait or exit
	responded       []string // peer addresses
	endpoints       []string // client URLs
	addAt           string   // the endpoint of JoinEndpoints that has served the member list
	namesakes       []string // IDs of the running members with this server's name
	removable       uint64   // a member that is down, and whose removal would end the wait
	failures        []string // of queries; they may change with each attempt, so the cause does not have them
}

func negative(peers startup.Peers, format string, args ...any) response {
	return response{peers: peers, cause: fmt.Errorf(format, args...)}
}

// unlisted is the response for an unusable directory that no responding peer lists. Those peers may be outdated or have
// no quorum, so the server waits, and the doctor decides whether the directory may be given up.
func unlisted(format string, args ...any) response {
	return negative(startup.Silent, "%w: %w", condition.ErrUnlisted, fmt.Errorf(format, args...))
}

// listed is the response for a server that the cluster lists as a member.
func (s *starter) listed(cluster, id uint64, hasDirectory bool) response {
	if !hasDirectory {
		return response{peers: startup.Expected, cluster: cluster, member: id}
	}
	lost := fmt.Errorf("the data directory %s is empty, but the cluster knows the member at %s, %s (%x), with a "+
		"different one", s.Dir, s.firstURL(), s.Name, id)
	return response{
		peers: startup.Known, cluster: cluster, member: id,
		cause: condition.New(condition.Lost, lost, nil, balsa.ErrDataDirLost),
	}
}

func (s *starter) ask(ctx context.Context) (response, error) {
	s.stopHoldingIfJoining()
	switch kind := s.step.State.Kind; {
	case kind == datadir.Usable:
		return s.askAboutDirectory(ctx), nil
	case kind == datadir.NoWAL:
		return s.askForRepair(ctx), nil
	case kind == datadir.Reverted:
		return s.askAsReverted(ctx), nil
	case kind == datadir.Superseded:
		return s.askAsSuperseded(ctx), nil
	case kind == datadir.Fenced:
		return s.askAsFenced(ctx)
	case kind == datadir.Pending:
		return s.askAsPending(ctx)
	case kind == datadir.BootstrappedTwice:
		return s.askAsDuplicate(ctx), nil
	case kind != datadir.Empty:
		return s.askForReplacement(ctx, nil), nil
	case len(s.PeerURLs) == 0:
		return response{}, invalid("%s is not a data directory yet, and a new member needs an address to advertise to "+
			"its peers: set --initial-advertise-peer-urls", s.Dir)
	case s.Replica && s.IsAloneByDefault():
		return response{}, invalid("--replica needs a cluster to join: %w with the client URLs of its members, or "+
			"remove --replica to bootstrap a new cluster", useJoin())
	case !s.checked:
		if err := s.preflight(); err != nil {
			return response{}, err
		}
		s.checked = true
		s.stopHoldingIfJoining()
	}
	switch s.step.Settings.Mode {
	case startup.ModeJoin:
		return s.askByClient(ctx)
	case startup.ModeExisting:
		return s.askExisting(ctx), nil
	}
	if err := s.CheckInitialCluster(); err != nil {
		return response{}, invalid("the initial cluster %v", err)
	}
	s.configureInitial()
	return s.askBeforeBootstrap(ctx), nil
}

// stopHoldingIfJoining lets the queries of this server, and of other new ones, fail at once on its own client port. All
// members may have the same --join, which then lists each of them too.
func (s *starter) stopHoldingIfJoining() {
	if len(s.JoinEndpoints) > 0 {
		s.ports.StopHolding(condition.Waiting(condition.Joining, errors.New("asking the cluster in --join")))
	}
}

// askExisting looks up this server in the membership that the other members of InitialCluster report.
func (s *starter) askExisting(ctx context.Context) response {
	own := s.own()
	taken := s.survey(ctx, survey.Config{Patience: survey.Long}, own, s.others())
	switch v := survey.Judge(own, taken); v.Peers {
	case startup.None:
		return negative(v.Peers, "--initial-cluster-state existing needs --initial-cluster with the current members; "+
			"or %w", useJoin())
	case startup.Silent:
		var failures []string
		for _, r := range taken.Replies {
			failures = append(failures, failureAt(r))
		}
		return negative(v.Peers, "no other member of --initial-cluster is reachable: %s", strings.Join(failures, "; "))
	case startup.OtherCluster:
		other, _ := taken.Newest(func(r survey.Reply) bool { return r.Cluster != v.By.Cluster })
		return negative(v.Peers, "--initial-cluster names members of two clusters: %s is in %x, %s in %x",
			v.By.Address, v.By.Cluster, other.Address, other.Cluster)
	case startup.Unlisted:
		return negative(v.Peers, "cluster %x has no member at %s: add it with \"balsa members add\" or \"etcdctl "+
			"member add\" first, or %w, which does that too", v.By.Cluster, strings.Join(s.PeerURLs, ","), useJoin())
	default:
		r := s.listed(v.By.Cluster, uint64(v.Listed.Member), v.Peers == startup.Known)
		r.responded = []string{v.By.Address}
		return r
	}
}

func failureAt(r survey.Reply) string {
	if r.Err != nil {
		return r.Err.Error() // it has the address
	}
	return fmt.Sprintf("%s: %v", r.Address, r.Failure())
}

// askByClient looks up this server in the cluster to join, through its client API. A startup that was interrupted after
// the member was added thus resumes as that member.
func (s *starter) askByClient(ctx context.Context) (response, error) {
	all, endpoint, err := s.toJoin(s.joinTimeout()).members(ctx)
	if err != nil {
		return s.failedCall(err)
	}
	m := all.memberAt(s.PeerURLs)
	if s.step.IsFirstStart { // an old cluster must not add this server, and 0.2.0 would pass for etcd
		if err := s.checkPeersAt(ctx, nil, s.step.State, all.Cluster, all.peerAddresses(m.GetID())); err != nil {
			return response{}, err
		}
	}
	switch {
	case !all.IsBalsa: // to etcd this server would be a voter that is down
		return negative(startup.OtherCluster, "--join %s is an etcd cluster, which Balsa cannot join: bootstrap a "+
			"Balsa cluster with --initial-cluster", strings.Join(s.JoinEndpoints, ",")), nil
	case m != nil && m.Name != "":
		return s.listed(all.Cluster, m.ID, true), nil
	case m != nil: // it may have run too briefly to publish its name
		v := survey.Judge(s.own(), s.describeAt(ctx, s.seek(ctx)))
		return s.listed(all.Cluster, m.ID, uint64(v.Listed.Member) == m.ID && v.Listed.Incarnation != 0), nil
	}
	r := s.askAboutNamesakes(ctx, all, endpoint)
	r.addAt = endpoint
	return r, nil
}

func (s *starter) add(ctx context.Context) (response, error) {
	added, err := s.toJoin(s.joinTimeout()).add(ctx, s.last.addAt, s.PeerURLs, s.Replica)
	if err != nil {
		return s.failedCall(err)
	}
	message := "this server was added to the cluster; it becomes a voter as soon as it has caught up"
	if added.Member.IsLearner {
		message = "this server was added to the cluster as a replica"
	}
	s.Logger.Info(message, "member-id", hex(added.Member.ID), "cluster-id", hex(added.Header.ClusterId))
	if ids := s.last.namesakes; len(ids) > 0 {
		s.Logger.Warn("joined beside a member with the same name", "name", s.Name, "other-member-id",
			strings.Join(ids, ","), "advice", "if this server succeeds that member, remove it by its ID once this one "+
				"is a voter; otherwise give each its own --name")
	}
	return s.listed(added.Header.ClusterId, added.Member.ID, false), nil
}

// failedCall converts the error of a call to a response. It also returns an error if the failure is permanent.
func (s *starter) failedCall(err error) (response, error) {
	if errors.As(err, new(*unreachableError)) {
		return response{peers: startup.Silent, cause: withCertificateCause(err)}, nil
	}
	err = adviseOnLogin(err)
	r := negative(startup.NoQuorum, "cannot join the cluster at %s: %w", strings.Join(s.JoinEndpoints, ","), err)
	if isTransient(err) {
		return r, nil
	}
	return r, r.cause
}

// compareCluster returns the relation of the data directory to a cluster of which only the ID is known.
func (s *starter) compareCluster(other uint64) lineage.Result {
	return lineage.Compare(s.step.State.Record(), lineage.Record{Cluster: other})
}
