package bootstrap

import (
	"context"
	"slices"
	"time"

	"github.com/balsa-raft/balsa"
)

// askTimeout bounds a question whose answer a server does not need for its start.
const askTimeout = time.Second

// answer is what a member says about this server's place in its cluster, or why it says nothing.
type answer struct {
	peer  string
	place balsa.Place
	err   error
}

// ask asks members, at their peer addresses, for the member at this server's URLs.
func (s *starter) ask(ctx context.Context, peers []string, timeout time.Duration) []answer {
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
