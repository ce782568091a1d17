package bootstrap

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/transport"
	"github.com/balsa-raft/balsa/wire"
)

// answer is what a member says about this server's place in its cluster, or why it says nothing.
type answer struct {
	peer  string
	place balsa.Place
	err   error
}

// askAt asks members, at their peer addresses, for the member at this server's URLs.
func (s *starter) askAt(ctx context.Context, peers []string, timeout time.Duration) []answer {
	return askAll(ctx, peers, timeout, func(ctx context.Context, peer string) (best balsa.Place, err error) {
		for i, about := range addressesOf(s.PeerURLs) {
			place, failure := balsa.Config{TLS: s.Server.PeerTLS}.FindPlace(ctx, peer, about)
			if i == 0 || best.Member == 0 {
				best, err = place, failure
			}
		}
		return best, err
	})
}

// findSelf asks a member for this one by its id. This server may have moved, and its address may be unknown or
// another member's. Older members can only be asked by address.
func (s *starter) findSelf(ctx context.Context, peer string) (balsa.Place, error) {
	dial := balsa.Config{TLS: s.Server.PeerTLS}
	self, err := dial.FindPlace(ctx, peer, "")
	switch {
	case err != nil:
		return self, err
	case self.Member != 0:
		return dial.FindMember(ctx, peer, balsa.NodeID(s.Server.ID))
	case len(s.PeerURLs) == 0:
		return self, errors.New("the query needs a peer address, and this server has none")
	}
	return dial.FindPlace(ctx, peer, addressOf(s.PeerURLs[0]))
}

// askAll asks all peers at the same time.
func askAll(
	ctx context.Context, peers []string, timeout time.Duration,
	ask func(ctx context.Context, peer string) (balsa.Place, error),
) (all []answer) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answers := make(chan answer, len(peers))
	for _, peer := range peers {
		go func() {
			place, err := ask(ctx, peer)
			answers <- answer{peer, place, err}
		}()
	}
	for range peers {
		all = append(all, <-answers)
	}
	return all
}

// newest returns the answer of the member with the latest configuration. If two members disagree, that one is
// right.
func newest(answers []answer) (best answer, ok bool) {
	for _, a := range answers {
		if a.err == nil && (!ok || a.place.Version > best.place.Version) {
			best, ok = a, true
		}
	}
	return best, ok
}

// seek returns addresses at which other members may be, wherever they were before. It is server.Config.Seek.
func (s *starter) seek(ctx context.Context) []string {
	places := slices.Clone(s.Config.others())
	if len(s.Join) > 0 {
		places = append(places, s.toJoin(askTimeout).peerAddresses(ctx)...)
	}
	return places
}

// askOrigin reports whether the cluster was migrated from etcd, as far as its members know.
func (s *starter) askOrigin(ctx context.Context, r response) (o datadir.Origin, migrated bool) {
	if len(r.responded) == 0 {
		r.responded = s.seek(ctx)
	}
	for _, peer := range r.responded {
		ask := func(query string) (wire.Answer, error) {
			ctx, cancel := context.WithTimeout(ctx, askTimeout) // each, or a member that is down would leave no time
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
		if s.state.Member == 0 || h.ClusterID == s.state.ClusterID {
			addresses = append(addresses, h.Address)
		}
	}
	return addresses
}
