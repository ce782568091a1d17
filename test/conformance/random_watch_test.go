package conformance

import (
	"math/rand/v2"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// watchSequenceCalls is how many requests a random sequence with watches has. Each waits some tenths of a second
// for etcd.
const watchSequenceCalls = 150

// TestRandomWatches sends random sequences of writes, watches and leases to etcd and Balsa, and compares what the
// streams of all members deliver.
func TestRandomWatches(t *testing.T) {
	newPair(t).compareRandom(t, (*sequences+2)/3, randomWatchCalls)
}

func randomWatchCalls(seed uint64, members int) []call {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 1)), leases: has("Lease/LeaseGrant")}
	var calls []call
	for range watchSequenceCalls {
		calls = append(calls, call{request: g.watchedRequest(), member: g.IntN(members)})
		g.calls++
	}
	return append(calls, call{request: progressRequest()})
}

func progressRequest() *pb.WatchRequest {
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}
}

func (g *generator) watchedRequest() proto.Message {
	switch n := g.IntN(200); {
	case n < 70:
		return g.put()
	case n < 90:
		return g.deleteRange()
	case n < 130:
		r := g.txn(0)
		avoidEtcdCrash(r)
		return r
	case n < 135:
		return &pb.CompactionRequest{Revision: g.compactRevision()}
	case n < 160 && !g.leases:
		return g.put()
	case n < 145:
		return &pb.LeaseGrantRequest{ID: g.lease(), TTL: 600 + int64(g.IntN(3))}
	case n < 151:
		return &pb.LeaseRevokeRequest{ID: g.lease()}
	case n < 157:
		return &pb.LeaseTimeToLiveRequest{ID: g.lease(), Keys: g.oneIn(2)}
	case n < 159:
		return &pb.LeaseKeepAliveRequest{ID: g.lease()}
	case n < 160:
		return &pb.LeaseLeasesRequest{}
	case n < 164:
		return progressRequest()
	case n < 172:
		cancel := &pb.WatchCancelRequest{WatchId: g.watchID()}
		return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: cancel}}
	}
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: g.watch()}}
}

func (g *generator) watchID() int64 { return int64(g.IntN(12)) }

func (g *generator) watch() *pb.WatchCreateRequest {
	key := g.key()
	r := &pb.WatchCreateRequest{Key: key, RangeEnd: g.rangeEnd(key), PrevKv: g.oneIn(2), Fragment: g.oneIn(4),
		ProgressNotify: g.oneIn(4)}
	if g.oneIn(2) {
		r.RangeEnd = []byte{0}
	}
	if g.oneIn(2) {
		r.StartRevision = g.revision()
	}
	if g.oneIn(6) {
		r.WatchId = g.watchID()
	}
	if g.oneIn(5) {
		r.Filters = append(r.Filters, pb.WatchCreateRequest_FilterType(g.IntN(2)))
	}
	return r
}
