package conformance

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

var (
	firstSeed = flag.Uint64("seed", 1, "seed of the faults, and of the first random sequence")
	sequences = flag.Int("sequences", 30, "how many random sequences to compare")
)

// sequenceCalls is how many requests a random sequence has, without the reads of all revisions at its end.
const sequenceCalls = 200

// TestRandom sends random sequences of requests, with all options, to etcd and Balsa.
func TestRandom(t *testing.T) { newPair(t).compareRandom(t, *sequences, randomCalls) }

// compareRandom compares a number of sequences. make generates a sequence from a seed, for a number of members.
func (p pair) compareRandom(t *testing.T, sequences int, make func(seed uint64, members int) []call) {
	started, responses := time.Now(), tally{}
	for seed := *firstSeed; seed < *firstSeed+uint64(sequences); seed++ {
		calls := make(seed, len(p.balsa))
		if d := p.run(t, calls, responses.count); d != nil {
			t.Errorf("seed %d (to see it again: go test -run '^%s$' -seed %d -sequences 1): call %d of %d:\n%s",
				seed, t.Name(), seed, len(d.calls), len(calls), d.lastResponses())
			p.check(t)
			t.Fatalf("shrunk:\n%s", p.shrink(t, d))
		}
	}
	say("%s: %d sequences from seed %d on, in %v; etcd's responses, and Balsa's:\n%s", t.Name(), sequences, *firstSeed,
		time.Since(started).Round(time.Millisecond), responses)
}

// tally counts responses by request kind and outcome. It shows whether the random requests are useful: a rejected
// request does not reach the store.
type tally map[string]int

func (a tally) count(c call, o outcome) {
	how := "ok"
	if o.response == nil {
		how = o.message
	}
	a[fmt.Sprintf("%-8s %s", verb(c.request), how)]++
}

func (a tally) String() string {
	var b strings.Builder
	for _, how := range slices.Sorted(maps.Keys(a)) {
		fmt.Fprintf(&b, "%7d %s\n", a[how], how)
	}
	return b.String()
}

// lastResponses returns the difference without the calls that lead to it.
func (d *difference) lastResponses() string {
	last := *d
	last.calls = d.calls[len(d.calls)-1:]
	return last.String()
}

// randomCalls returns a sequence, followed by reads of all keys at each revision that it may have created.
func randomCalls(seed uint64, members int) []call {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	var calls []call
	add := func(request proto.Message) {
		calls = append(calls, call{request: request, member: g.IntN(members)})
	}
	for range sequenceCalls {
		add(g.request())
		g.calls++
	}
	for revision := range g.calls / 3 { // roughly the number of revisions created
		add(&pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Revision: int64(revision)})
	}
	return calls
}

// generator generates random requests. It uses few keys, so that requests overlap.
type generator struct {
	*rand.Rand
	calls  int // requests generated so far; an upper bound on the revision
	leases bool
}

// lease returns one of a few leases that may have been granted.
func (g *generator) lease() int64 { return int64(1 + g.IntN(3)) }

// oneIn returns true with probability 1/n.
func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func pick[T any](g *generator, all ...T) T { return all[g.IntN(len(all))] }

func (g *generator) request() proto.Message {
	switch n := g.IntN(100); {
	case n < 30:
		return g.rangeRequest()
	case n < 55:
		return g.put()
	case n < 65:
		return g.deleteRange()
	case n < 98:
		r := g.txn(0)
		avoidEtcdCrash(r)
		return r
	}
	return &pb.CompactionRequest{Revision: g.compactRevision(), Physical: g.oneIn(2)}
}

// compactRevision returns a revision that is mostly far back, so that there is history to read.
func (g *generator) compactRevision() int64 {
	if g.oneIn(4) {
		return g.revision()
	}
	return int64(g.IntN(g.calls/5 + 1))
}

// key returns one of a dozen keys. With so few, sorting equal values does not depend on the algorithm: etcd's sort
// is not stable, but it sorts a dozen as if it were.
func (g *generator) key() []byte {
	if g.oneIn(200) {
		return nil
	}
	return []byte(pick(g, "a", "b", "c", "c/", "c/1", "c/2", "c0", "d", "e", "\x00", "a\x00", "\xff"))
}

func (g *generator) rangeEnd(key []byte) []byte {
	switch g.IntN(8) {
	case 0, 1, 2:
		return nil
	case 3:
		return []byte{0}
	case 4:
		return append(append([]byte{}, key...), 0)
	}
	return g.key()
}

// revision returns a past or future revision of the sequence, and occasionally an invalid one.
func (g *generator) revision() int64 {
	if g.oneIn(20) {
		return pick[int64](g, -1, -1<<63, 1<<63-1)
	}
	return int64(g.IntN(g.calls/3 + 2))
}

func (g *generator) maybeRevision(n int) int64 {
	if g.oneIn(n) {
		return g.revision()
	}
	return 0
}

func (g *generator) rangeRequest() *pb.RangeRequest {
	key := g.key()
	r := &pb.RangeRequest{
		Key: key, RangeEnd: g.rangeEnd(key), Revision: g.maybeRevision(3), Serializable: g.oneIn(4),
		KeysOnly: g.oneIn(5), CountOnly: g.oneIn(10),
		MinModRevision: g.maybeRevision(10), MaxModRevision: g.maybeRevision(10),
		MinCreateRevision: g.maybeRevision(10), MaxCreateRevision: g.maybeRevision(10),
	}
	if g.oneIn(2) {
		r.RangeEnd = []byte{0}
	}
	if g.oneIn(2) {
		r.Limit = pick[int64](g, 1, 1, 2, 3, 5, 100, -1)
	}
	if g.oneIn(2) {
		r.SortOrder = pb.RangeRequest_SortOrder(g.IntN(3))
		r.SortTarget = pb.RangeRequest_SortTarget(g.IntN(5))
	}
	if g.oneIn(150) {
		r.SortOrder = pick[pb.RangeRequest_SortOrder](g, 3, -1)
	}
	if g.oneIn(150) {
		r.SortTarget = pick[pb.RangeRequest_SortTarget](g, 5, -1)
	}
	return r
}

func (g *generator) value() []byte {
	return []byte(pick(g, "", "1", "2", "3", "a longer value", "\x00\xff"))
}

func (g *generator) put() *pb.PutRequest {
	r := &pb.PutRequest{Key: g.key(), Value: g.value(), PrevKv: g.oneIn(3)}
	switch g.IntN(20) {
	case 0, 1:
		r.IgnoreValue, r.Value = true, nil
	case 2, 3:
		r.IgnoreLease = true
	case 4:
		r.IgnoreValue, r.IgnoreLease = true, g.oneIn(2)
	case 5:
		r.Lease = pick[int64](g, 7, -1)
		r.IgnoreLease = g.oneIn(3)
	}
	if g.leases && !r.IgnoreLease && r.Lease == 0 && g.oneIn(3) {
		r.Lease = g.lease()
	}
	return r
}

func (g *generator) deleteRange() *pb.DeleteRangeRequest {
	key := g.key()
	return &pb.DeleteRangeRequest{Key: key, RangeEnd: g.rangeEnd(key), PrevKv: g.oneIn(2)}
}

// txn returns a transaction. depth is 1 or more for a transaction inside another; the deeper, the fewer there are.
func (g *generator) txn(depth int) *pb.TxnRequest {
	r := &pb.TxnRequest{}
	for range g.IntN(3) {
		r.Compare = append(r.Compare, g.compare())
	}
	readOnly := depth == 0 && g.oneIn(6)
	for _, branch := range []*[]*pb.RequestOp{&r.Success, &r.Failure} {
		for range g.IntN(4 - depth) {
			*branch = append(*branch, g.op(depth, readOnly))
		}
	}
	return r
}

// avoidEtcdCrash removes a pattern that permanently crashes all members of etcd 3.7.3: a transaction that deletes with
// the range end "\x00", and then puts one of the deleted keys with ignore_value or ignore_lease. etcd's check for
// duplicate keys misses it (index out of range in etcdserver/txn.put).
func avoidEtcdCrash(r *pb.TxnRequest) {
	deletes := false
	var puts []*pb.PutRequest
	visit(r.ProtoReflect(), func(m protoreflect.Message) {
		switch r := m.Interface().(type) {
		case *pb.DeleteRangeRequest:
			deletes = deletes || string(r.RangeEnd) == "\x00"
		case *pb.PutRequest:
			puts = append(puts, r)
		}
	})
	for _, p := range puts {
		if deletes {
			p.IgnoreValue, p.IgnoreLease = false, false
		}
	}
}

func (g *generator) op(depth int, readOnly bool) *pb.RequestOp {
	n := g.IntN(100)
	switch {
	case readOnly || n < 30:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: g.rangeRequest()}}
	case n < 60:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: g.put()}}
	case n < 75:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: g.deleteRange()}}
	case n < 76:
		return &pb.RequestOp{}
	case depth < 3:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: g.txn(depth + 1)}}
	}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: g.put()}}
}

func (g *generator) compare() *pb.Compare {
	key := g.key()
	c := &pb.Compare{Key: key, Result: pb.Compare_CompareResult(g.IntN(4)), Target: pb.Compare_CompareTarget(g.IntN(5))}
	if g.oneIn(4) {
		c.RangeEnd = g.rangeEnd(key)
	}
	kind := c.Target
	if g.oneIn(15) {
		kind = pb.Compare_CompareTarget(g.IntN(6)) // an operand of another kind, or none
	}
	switch kind {
	case pb.Compare_VERSION:
		c.TargetUnion = &pb.Compare_Version{Version: pick[int64](g, 0, 0, 1, 2, -1)}
	case pb.Compare_CREATE:
		c.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: g.maybeRevision(2)}
	case pb.Compare_MOD:
		c.TargetUnion = &pb.Compare_ModRevision{ModRevision: g.maybeRevision(2)}
	case pb.Compare_VALUE:
		c.TargetUnion = &pb.Compare_Value{Value: g.value()}
	case pb.Compare_LEASE:
		c.TargetUnion = &pb.Compare_Lease{Lease: pick[int64](g, 0, 1)}
	}
	return c
}
