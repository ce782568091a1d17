package starter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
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

// compareInitial compares the settings with how some servers list this one.
func (s *starter) compareInitial(replies []peerReply) response {
	known, ok := newest(replies)
	p, self := known.Value, s.ID
	member := uint64(p.Member)
	mayBeRestored := s.AutoReplace && member == self // a restored cluster has another ID, but the same members
	isRecovered := s.AutoReplace && isSameOrRecovered(p.Cluster, s.Cluster())
	switch {
	case !ok:
		return response{peers: startup.Silent}
	case p.Incarnation != 0 && (s.isOwnCluster(p.Cluster) || mayBeRestored || isRecovered):
		r := s.listed(p.Cluster, member, true)
		r.responded = []string{known.Address}
		return r
	case p.Cluster != s.Cluster() && p.Version == 0:
		return otherInitialCluster(known.Address)
	case p.Cluster != s.Cluster():
		return negative(startup.OtherCluster, "the member at %s already belongs to cluster %x, but these settings "+
			"bootstrap a different one: to add this server to that cluster, %w, or add it with \"balsa "+
			"members add\" and set --initial-cluster-state existing; to bootstrap a new one, first stop all members "+
			"of the old one, then start the new ones with the same --initial-cluster and --initial-cluster-token, "+
			"and empty data directories. If the others were restored, restore the same backup here too",
			known.Address, p.Cluster, useJoin())
	case p.Version > 0 && member == 0:
		return negative(startup.Unlisted, "the cluster of --initial-cluster already exists and has no member at %s: "+
			"this server was removed or never added", strings.Join(s.PeerURLs, ","))
	case p.Version > 0 && member != self:
		return negative(startup.Unlisted, "the cluster of --initial-cluster already exists, and a new member, %x, has "+
			"replaced this server at %s. To run this server as that member, start it with --initial-cluster-state "+
			"existing", member, strings.Join(s.PeerURLs, ","))
	}
	return response{peers: startup.Expected, responded: []string{known.Address}}
}

func otherInitialCluster(address string) response {
	return negative(startup.OtherCluster, "the member at %s was started with a different member list or token, and "+
		"its cluster has not bootstrapped: give all initial members exactly the same --initial-cluster and "+
		"--initial-cluster-token", address)
}

// isOwnCluster reports whether these settings have bootstrapped a cluster: with Balsa, or with etcd before a migration.
func (s *starter) isOwnCluster(id uint64) bool {
	return id == s.Cluster() || id == s.ClusterID
}

// askExisting looks up this server in the membership that the other members of InitialCluster report.
func (s *starter) askExisting(ctx context.Context) response {
	if len(s.others()) == 0 {
		return negative(startup.None, "--initial-cluster-state existing needs --initial-cluster with the current "+
			"members; or %w", useJoin())
	}
	replies := s.askAt(ctx, s.others(), s.joinTimeout())
	best, ok := newest(replies)
	var failures []string
	for _, a := range replies {
		if a.Err != nil {
			failures = append(failures, a.Err.Error())
		} else if a.Value.Cluster != best.Value.Cluster {
			return negative(startup.OtherCluster, "--initial-cluster names members of two clusters: %s is in %x, %s "+
				"in %x", best.Address, best.Value.Cluster, a.Address, a.Value.Cluster)
		}
	}
	if slices.Sort(failures); !ok {
		return negative(startup.Silent, "no other member of --initial-cluster is reachable: %s",
			strings.Join(failures, "; "))
	}
	if best.Value.Member == 0 {
		return negative(startup.Unlisted, "cluster %x has no member at %s: add it with \"balsa members add\" or "+
			"\"etcdctl member add\" first, or %w, which does that too", best.Value.Cluster,
			strings.Join(s.PeerURLs, ","), useJoin())
	}
	r := s.listed(best.Value.Cluster, uint64(best.Value.Member), best.Value.Incarnation != 0)
	r.responded = []string{best.Address}
	return r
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
		known, _ := newest(s.askAt(ctx, s.seek(ctx), s.askTimeout()))
		return s.listed(all.Cluster, m.ID, uint64(known.Value.Member) == m.ID && known.Value.Incarnation != 0), nil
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
		return response{peers: startup.Silent, cause: err}, nil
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

// askAboutDirectory compares a usable data directory with the cluster to join.
func (s *starter) askAboutDirectory(ctx context.Context) response {
	// Without this, the query waits for an election. After a restore of all volumes, this directory may be the newest,
	// and the older ones would elect a leader without it.
	ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	all, _, err := s.toJoin(s.askTimeout()).members(ctx)
	switch own, relation := s.step.State.ClusterID, s.compareCluster(all.Cluster); {
	case err != nil:
		s.Logger.Info("failed to query the cluster to join; starting from the data directory", "cause", err.Error())
		return response{peers: startup.Silent}
	case relation.Is(lineage.Successor): // its members may be running, which must not stop this one
		s.Logger.Warn("--join names the cluster that this data directory belonged to before it was forced into a new " +
			"one; starting from the data directory")
		return response{peers: startup.Silent}
	case relation.Is(lineage.Fenced):
		return response{peers: startup.Successor, cluster: all.Cluster}
	case all.Cluster != own:
		return negative(startup.OtherCluster, "%s belongs to cluster %x, but --join names cluster %x. %w", s.Dir,
			own, all.Cluster, s.adviseOnOtherCluster())
	case !all.has(s.ID) && s.isOtherBootstrap(ctx, all): // they stop once this member has a leader, and dials
		s.Logger.Warn("the members in --join have other data directories than this member knows, and do not list it; " +
			"starting from the data directory")
		return response{peers: startup.Silent}
	case !all.has(s.ID):
		return response{peers: startup.Unlisted, cause: s.removed(), endpoints: all.ClientURLs(s.ID)}
	}
	return response{peers: startup.Known, responded: all.peerAddresses(s.ID)}
}

// askForReplacement checks whether this server is the member that owns its data directory. If the directory has lost
// its identity, the server is the member with its peer URL. also are further addresses to ask at.
func (s *starter) askForReplacement(ctx context.Context, also []string) response {
	own, peers := s.step.State.Identity, slices.Concat(s.seek(ctx), s.callers(), also)
	if len(s.PeerURLs) == 0 && own.Member != 0 {
		return response{peers: startup.Known}
	}
	replies := s.askAt(ctx, peers, s.askTimeout())
	for _, a := range replies {
		if s.compareCluster(a.Value.Cluster).Is(lineage.Fenced) {
			return response{peers: startup.Successor, cluster: a.Value.Cluster}
		}
	}
	ofAnyCluster, _ := newest(replies)
	known, ok := newest(slices.DeleteFunc(replies, func(a peerReply) bool {
		return a.Value.Version == 0 || a.Value.Cluster != cmp.Or(own.ClusterID, a.Value.Cluster)
	}))
	switch p := known.Value; {
	case len(peers)+len(s.JoinEndpoints) == 0:
		return response{peers: startup.None}
	case !ok && s.compareCluster(ofAnyCluster.Value.Cluster).Is(lineage.Successor):
		return negative(startup.Silent, "no other member of its cluster responds, and %s is in the cluster that this "+
			"one has replaced. %w", ofAnyCluster.Address, s.salvageSuccessor())
	case !ok && ofAnyCluster.Value.Version > 0:
		return unlisted("no other member of its cluster responds, and %s is in cluster %x", ofAnyCluster.Address,
			ofAnyCluster.Value.Cluster)
	case !ok:
		return negative(startup.Silent, "no other member of its cluster responds")
	//mutant:false clone-replaces-its-original
	case p.Member == 0 || p.Member != cmp.Or(own.Member, p.Member):
		// That peer may have missed this member's addition.
		if listed, _ := s.findSelf(ctx, known.Address); own.Member == 0 || listed.Member != own.Member {
			return unlisted("%s does not list this member", known.Address)
		}
		return s.listedElsewhere()
	// The listed URL is updated late, and a host name never becomes an IP address. If this server waited instead, it
	// would evict its successor at that one's next reboot.
	case s.step.State.Kind == datadir.Superseded && s.isConnectedElsewhere(ctx, known.Address):
		return s.listedElsewhere()
	default:
		return response{
			peers: startup.Known, cluster: p.Cluster, member: uint64(p.Member), responded: []string{known.Address},
		}
	}
}

// listedElsewhere is the response for a directory whose member is at another address than this server.
func (s *starter) listedElsewhere() response {
	id := uint64(s.step.State.Member)
	if s.step.State.Kind == datadir.Superseded {
		return negative(startup.Unlisted, "%s is superseded: member %x has a newer data directory, and is not at the "+
			"peer URL of this server, %s. If a server with the same --name has replaced this one, leave this one "+
			"stopped", s.Dir, id, s.firstURL())
	}
	return negative(startup.Unlisted, "%s is an outdated copy of the data directory of member %x, but the cluster "+
		"does not list that member at the peer URL of this server, %s at %s. It was not replaced", s.Dir, id,
		s.Name, s.firstURL())
}
