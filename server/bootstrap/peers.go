package bootstrap

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport"
	"github.com/balsa-raft/balsa/wire"
)

// peerReply is a peer's response to a membership lookup for this server, or the error of that lookup.
type peerReply struct {
	peer   string
	lookup balsa.MemberLookup
	err    error
}

// askAt asks each peer which member has this server's peer URLs.
func (s *starter) askAt(ctx context.Context, peers []string, timeout time.Duration) []peerReply {
	return askAll(ctx, peers, timeout, func(ctx context.Context, peer string) (best balsa.MemberLookup, err error) {
		for i, about := range addressesOf(s.PeerURLs) {
			lookup, failure := s.askAbout(ctx, peer, about)
			if i == 0 || best.Member == 0 {
				best, err = lookup, failure
			}
		}
		return best, err
	})
}

// askAbout asks a peer about an address or a query of package peerquery, and passes any error on to the standby.
func (s *starter) askAbout(ctx context.Context, peer, about string) (balsa.MemberLookup, error) {
	lookup, err := balsa.Config{TLS: s.Server.PeerTLS}.FindMemberByAddress(ctx, peer, about)
	s.standby.ObservePeerError(err)
	return lookup, err
}

// identify asks a peer which member it is.
func (s *starter) identify(ctx context.Context, peer string) (balsa.MemberLookup, error) {
	return s.askAbout(ctx, peer, "")
}

// findSelf asks a peer how it lists this member.
func (s *starter) findSelf(ctx context.Context, peer string) (balsa.MemberLookup, error) {
	_, self, err := s.findPeerAndSelf(ctx, peer)
	return self, err
}

// findPeerAndSelf asks a peer which member it is, and how it lists this one. It asks by ID, because this server may
// have moved, and its address may be unknown or another member's. Older members support only lookups by address.
func (s *starter) findPeerAndSelf(ctx context.Context, peer string) (other, self balsa.MemberLookup, err error) {
	other, err = s.identify(ctx, peer)
	switch {
	case err != nil:
		return other, other, err
	case other.Member != 0:
		self, err = balsa.Config{TLS: s.Server.PeerTLS}.FindMember(ctx, peer, balsa.NodeID(s.Server.ID))
	case len(s.PeerURLs) == 0:
		return other, other, errors.New("the query needs a peer address, and this server has none")
	default:
		self, err = s.askAbout(ctx, peer, addressOf(s.PeerURLs[0]))
	}
	return other, self, err
}

// askReplaceState asks a peer what a replacement of the directory's member would wait for. It changes nothing.
func (s *starter) askReplaceState(ctx context.Context, peer string) (balsa.Index, error) {
	query := peerquery.Replace{Member: s.step.State.Member, Cluster: s.step.State.ClusterID}.String()
	a, err := s.askAbout(ctx, peer, query)
	return a.Version, err
}

// isConnectedElsewhere reports whether a peer is connected to the directory's member at another server's address.
func (s *starter) isConnectedElsewhere(ctx context.Context, peer string) bool {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	// This comes first, because a connection to this server's previous process may time out between the queries.
	for _, own := range addressesOf(s.PeerURLs) {
		a, err := s.askAbout(ctx, peer, peerquery.ConnectedAt+own)
		if err != nil || a.Member != 0 {
			return false
		}
	}
	state, err := s.askReplaceState(ctx, peer)
	return err == nil && state == peerquery.Connected
}

// askAll queries all peers concurrently.
func askAll(
	ctx context.Context, peers []string, timeout time.Duration,
	ask func(ctx context.Context, peer string) (balsa.MemberLookup, error),
) (all []peerReply) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	replies := make(chan peerReply, len(peers))
	for _, peer := range peers {
		go func() {
			lookup, err := ask(ctx, peer)
			replies <- peerReply{peer, lookup, err}
		}()
	}
	for range peers {
		all = append(all, <-replies)
	}
	return all
}

// newest returns the reply with the latest configuration, which is authoritative if members disagree.
func newest(replies []peerReply) (best peerReply, ok bool) {
	for _, a := range replies {
		if a.err == nil && (!ok || a.lookup.Version > best.lookup.Version) {
			best, ok = a, true
		}
	}
	return best, ok
}

// others returns the addresses of the other members that are known without a query.
func (s *starter) others() []string {
	addresses := s.Config.others()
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
	if len(s.Join) > 0 {
		addresses = append(addresses, s.toJoin(askTimeout).peerAddresses(ctx)...)
	}
	return addresses
}

// askOrigin reports whether the cluster was migrated from etcd, as far as its members know.
func (s *starter) askOrigin(ctx context.Context, r response) (o datadir.Origin, migrated bool) {
	if len(r.responded) == 0 {
		r.responded = s.seek(ctx)
	}
	for _, peer := range r.responded {
		ask := func(query string) (wire.Answer, error) {
			ctx, cancel := context.WithTimeout(ctx, askTimeout) // per query, or a dead member would use up the time
			defer cancel()
			return (*transport.TLS)(s.Server.PeerTLS).Ask(ctx, peer, query)
		}
		if theirs, is, _ := datadir.AskOrigin(ask); is && o.Index == 0 {
			o, migrated = theirs, true
		}
	}
	return o, migrated
}

// callers returns the addresses of the members that have dialed this one while it waits.
func (s *starter) callers() (addresses []string) {
	for _, h := range s.standby.Callers() {
		if s.step.State.Member == 0 || h.ClusterID == s.step.State.ClusterID {
			addresses = append(addresses, h.Address)
		}
	}
	return addresses
}
