package survey

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// Survey is what a member has learned from its peers at one time.
type Survey struct {
	Replies []Reply  // ascending by address
	Callers []Caller // Take leaves them to the owner of the peer port
}

// Reply is the description of the server at an address. It is zero after an error.
type Reply struct {
	Address string
	lineage.Description
	Err error
}

// Caller is a member that has dialed this one.
type Caller struct {
	Address  string // that it advertises; may be empty
	Cluster  uint64
	From, To raft.NodeID
}

// Patience is how long a silent peer delays a survey.
type Patience int

// The degrees of patience.
const (
	// Usual is for a survey that is repeated, or that a start can do without.
	Usual Patience = iota
	// Brief is for a restart, whose member repeats the survey while it runs. It does not grow with the distance.
	Brief
	// Long is for a survey that a start needs.
	Long
)

func (p Patience) timeout(e rtt.Estimate) time.Duration {
	switch p {
	case Brief:
		return 100 * time.Millisecond
	case Long:
		return e.Timeout(5*time.Second, rtt.Procedure)
	}
	return e.Timeout(time.Second, rtt.Query)
}

// Config says how to take a survey.
type Config struct {
	Transport peerquery.Transport
	RTT       rtt.Estimate
	Patience  Patience
	// IsEnough, if not nil, ends the survey at a reply. The peers that have not responded by then count as silent.
	IsEnough func(Reply) bool
}

// Take asks the servers at the addresses concurrently. It skips duplicates, and empty addresses.
func Take(ctx context.Context, c Config, own Own, addresses []string) Survey {
	addresses = slices.Compact(slices.Sorted(slices.Values(addresses)))
	addresses = slices.DeleteFunc(addresses, func(a string) bool { return a == "" })
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	replies := make([]Reply, len(addresses))
	var queries sync.WaitGroup
	for i, address := range addresses {
		// The timeout is for each exchange, because a peer of 0.8.0 needs several.
		peer := peerquery.Peer(func(form string) (wire.HelloReply, error) {
			ctx, cancel := context.WithTimeout(ctx, c.Patience.timeout(c.RTT))
			defer cancel()
			return peerquery.At(ctx, c.Transport, address)(form)
		})
		queries.Go(func() {
			d, err := peer.Describe(own.Record, own.Addresses...)
			replies[i] = Reply{address, d, err}
			if c.IsEnough != nil && c.IsEnough(replies[i]) {
				cancel()
			}
		})
	}
	queries.Wait()
	return Survey{Replies: replies}
}

// At returns the reply from an address, or zero if it was not asked.
func (s Survey) At(address string) Reply {
	r, _ := s.Find(func(r Reply) bool { return r.Address == address })
	return r
}

// Find returns the first reply for which is holds.
func (s Survey) Find(is func(Reply) bool) (_ Reply, ok bool) {
	if i := slices.IndexFunc(s.Replies, is); i >= 0 {
		return s.Replies[i], true
	}
	return Reply{}, false
}

// Newest returns the running member with the latest configuration, of those for which is holds. If members disagree,
// that one is right.
func (s Survey) Newest(is func(Reply) bool) (newest Reply, ok bool) {
	for _, r := range s.Replies {
		if r.IsRunning() && is(r) && (!ok || r.Index > newest.Index) {
			newest, ok = r, true
		}
	}
	return newest, ok
}

// Failure returns why a reply is not that of a running member, or nil.
func (r Reply) Failure() error {
	if r.Err == nil && !r.IsRunning() {
		return peerquery.ErrWaiting
	}
	return r.Err
}
