package starter

import (
	"context"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// peerReply is a peer's response to a membership lookup for this server, or the error of that lookup.
type peerReply = peerquery.Reply[peerquery.Lookup]

// askAt asks each peer which member has this server's peer URLs.
func (s *starter) askAt(ctx context.Context, peers []string, timeout time.Duration) []peerReply {
	return askAll(ctx, peers, timeout, func(ctx context.Context, peer string) (best peerquery.Lookup, err error) {
		for i, about := range addressesOf(s.PeerURLs) {
			lookup, failure := s.peerAt(ctx, peer).FindAddress(about)
			if i == 0 || best.Member == 0 {
				best, err = lookup, failure
			}
		}
		return best, err
	})
}

// peerAt returns the server at a peer address. The errors of its queries are also passed to the waiter.
func (s *starter) peerAt(ctx context.Context, address string) peerquery.Peer {
	return func(form string) (wire.Answer, error) {
		a, err := s.PeerDialer(s.RTT()).Ask(ctx, address, form)
		s.waiter.ObservePeerError(err)
		return a, err
	}
}

// identify asks a peer which member it is.
func (s *starter) identify(ctx context.Context, peer string) (peerquery.Lookup, error) {
	return s.peerAt(ctx, peer).Identify()
}

// findSelf asks a peer how it lists this member.
func (s *starter) findSelf(ctx context.Context, peer string) (peerquery.Lookup, error) {
	_, self, err := s.findPeerAndSelf(ctx, peer)
	return self, err
}

// findPeerAndSelf asks a peer which member it is, and how it lists this one. Peer.Describe would not do: it skips the
// second query for a peer without a log, and would miss a second bootstrap that has just started.
func (s *starter) findPeerAndSelf(ctx context.Context, peer string) (other, self peerquery.Lookup, err error) {
	other, err = s.identify(ctx, peer)
	if err != nil {
		return other, self, err
	}
	if other.Member == 0 && other.Version > 0 { // 0.1.0 would seem not to list this member
		return other, self, peerquery.ErrTooOld
	}
	self, err = s.peerAt(ctx, peer).FindID(raft.NodeID(s.ID))
	return other, self, err
}

// askReplaceState asks a peer what a replacement of the directory's member would wait for. It changes nothing.
func askReplaceState(peer peerquery.Peer, own datadir.Identity) (peerquery.ReplacementState, error) {
	a, err := peer.Replace(peerquery.Replace{Member: own.Member, Cluster: own.ClusterID})
	return a.State, err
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
	state, _ := askReplaceState(peer, own)
	return state == peerquery.Connected
}

// askAll is peerquery.AskAll with a timeout.
func askAll(
	ctx context.Context, peers []string, timeout time.Duration,
	ask func(ctx context.Context, peer string) (peerquery.Lookup, error),
) []peerReply {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return peerquery.AskAll(peers, func(peer string) (peerquery.Lookup, error) { return ask(ctx, peer) })
}

// newest returns the reply with the latest configuration, which is authoritative if members disagree.
func newest(replies []peerReply) (best peerReply, ok bool) {
	for _, a := range replies {
		if a.Err == nil && (!ok || a.Value.Version > best.Value.Version) {
			best, ok = a, true
		}
	}
	return best, ok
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
	for _, peer := range peers {
		ask := func(query string) (wire.Answer, error) {
			// The timeout is per query, or a dead member would use up the time.
			ctx, cancel := context.WithTimeout(ctx, s.askTimeout())
			defer cancel()
			return s.PeerDialer(s.RTT()).Ask(ctx, peer, query)
		}
		if theirs, is, _ := peerquery.Peer(ask).Migration(); is && o.Index == 0 {
			o, migrated = datadir.OriginOf(theirs), true
		}
	}
	return o, migrated
}

// callers returns the addresses of the members that have dialed this one while it waits.
func (s *starter) callers() (addresses []string) {
	for _, h := range s.waiter.Callers() {
		if s.step.State.Member == 0 || h.ClusterID == s.step.State.ClusterID {
			addresses = append(addresses, h.Address)
		}
	}
	return addresses
}
