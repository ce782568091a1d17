package starter

import (
	"context"
	"net"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// own returns what this server knows without its peers. It reads no log.
func (s *starter) own() survey.Own {
	dir := s.step.State
	own := survey.Own{Dir: dir.Kind, Record: dir.Record(), List: s.MemberList()}
	if dir.Kind == datadir.Empty {
		own.Joins = s.step.Settings.Mode != startup.ModeNew
	}
	if dir.Kind == datadir.Empty && !own.Joins {
		initial := s.InitialIdentity()
		own.Cluster, own.Member = initial.Cluster(), raft.NodeID(initial.ID)
		own.IgnoresOtherClusters = s.UnsafeBootstrap || s.previousPeerWait() == 0
	}
	return own
}

// survey asks the servers at some addresses, and adds those that have dialed this one while it waits.
func (s *starter) survey(ctx context.Context, c survey.Config, own survey.Own, addresses []string) survey.Survey {
	c.Transport, c.RTT = s.PeerDialer(s.RTT()), s.RTT()
	taken := survey.Take(ctx, c, own, addresses)
	if s.waiter != nil {
		for _, r := range taken.Replies {
			s.waiter.ObservePeerError(r.Err)
		}
		taken.Callers = s.waiter.Callers()
	}
	return taken
}

// describeAt is survey with the usual patience.
func (s *starter) describeAt(ctx context.Context, addresses []string) survey.Survey {
	return s.survey(ctx, survey.Config{}, s.own(), addresses)
}

// peerAt returns the server at a peer address. The errors of its queries are also passed to the waiter.
func (s *starter) peerAt(ctx context.Context, address string) peerquery.Peer {
	return func(form string) (wire.HelloReply, error) {
		a, err := s.PeerDialer(s.RTT()).Ask(ctx, address, form)
		s.waiter.ObservePeerError(err)
		return a, err
	}
}

// isConnectedElsewhere reports whether a peer is connected to the directory's member at another server's address.
func (s *starter) isConnectedElsewhere(ctx context.Context, peer string) bool {
	ctx, cancel := context.WithTimeout(ctx, s.joinTimeout())
	defer cancel()
	return isConnectedElsewhere(s.peerAt(ctx, peer), s.step.State.Identity, addressesOf(s.PeerURLs))
}

func isConnectedElsewhere(peer peerquery.Peer, own datadir.Identity, addresses []string) bool {
	// This comes first, because a connection to this server's previous process may time out between the queries.
	//mutant:later previous-process-taken-for-a-successor
	for _, address := range addresses {
		if a, err := peer.FindConnected(address); err != nil || a.Member != 0 {
			return false
		}
	}
	a, _ := peer.Replace(peerquery.Replace{Member: own.Member, Cluster: own.ClusterID})
	return a.State == peerquery.Connected
}

// others returns the addresses of the other members that are known without a query.
func (s *starter) others() []string {
	if len(s.original) > 0 { // those in the settings may still be in the second cluster
		return slices.Clone(s.original)
	}
	addresses := addressesOf(s.OtherPeerURLs())
	if survivor := s.step.Survivor; survivor != nil && !slices.Contains(addresses, survivor.Address) {
		addresses = append(addresses, survivor.Address)
	}
	return addresses
}

func otherAddresses(c raft.Configuration, self raft.NodeID) (addresses []string) {
	for _, m := range c.Members {
		if m.ID != self {
			addresses = append(addresses, m.Address)
		}
	}
	return addresses
}

// seek returns possible current addresses of the other members.
func (s *starter) seek(ctx context.Context) []string {
	addresses := s.others()
	if len(s.JoinEndpoints) > 0 {
		addresses = append(addresses, s.toJoin(s.askTimeout()).peerAddresses(ctx)...)
	}
	return addresses
}

// seekOrResponded is seek with the addresses that have responded to the latest query.
func (s *starter) seekOrResponded(ctx context.Context) []string {
	return append(s.seek(ctx), s.last.responded...)
}

// respondedOrSeek returns the addresses that have responded to the latest query, or else those of seek.
func (s *starter) respondedOrSeek(ctx context.Context) []string {
	if len(s.last.responded) > 0 {
		return s.last.responded
	}
	return s.seek(ctx)
}

// askOrigin reports whether the cluster was migrated from etcd, as far as some of its members know.
func (s *starter) askOrigin(ctx context.Context, peers []string) (o datadir.Origin, migrated bool) {
	for _, r := range s.describeAt(ctx, peers).Replies {
		if r.IsMigrated && o.Index == 0 {
			o, migrated = datadir.OriginOf(r.Migration), true
		}
	}
	return o, migrated
}

// callers returns the addresses of the members that have dialed this one while it waits.
func (s *starter) callers() []string {
	return s.callersWith(func(c survey.Caller) bool {
		return s.step.State.Member == 0 || c.Cluster == s.step.State.ClusterID
	})
}

func (s *starter) callersWith(is func(survey.Caller) bool) (addresses []string) {
	for _, c := range s.waiter.Callers() {
		if is(c) {
			addresses = append(addresses, c.Address)
		}
	}
	return addresses
}

// servePeer serves the peer port of a waiting member.
func (s *starter) servePeer(conn net.Conn) {
	query := s.waiter.RejectWith(conn, s.description)
	if v := s.reverted.Load(); v != nil && peerquery.IsLogReport(query) {
		conn.Write(v.served.Load().Encode()) // if that fails, the peer asks again
	}
}

// description is what this server says about itself while it waits.
func (s *starter) description() lineage.Description {
	if s.isEmptyJoiner.Load() {
		return lineage.Description{Phase: lineage.PhaseJoining, Name: lineage.HashOfName(s.Name)}
	}
	if confirmation := s.bootstrap.confirmation.Load(); confirmation != nil {
		return *confirmation
	}
	return lineage.Description{Phase: lineage.PhaseWaiting}
}
