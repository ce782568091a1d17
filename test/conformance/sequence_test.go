package conformance

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// pair is etcd and Balsa side by side.
type pair struct {
	etcd    *member
	balsa   []*member
	timeout time.Duration // for events on Balsa's streams
}

func newPair(t testing.TB) pair {
	return pair{etcd: etcd(t).members[0], balsa: balsa(t).members, timeout: waitTimeout}
}

// check fails the test if either of the two has exited.
func (p pair) check(t testing.TB) {
	etcd(t)
	balsa(t)
}

var everything = &pb.DeleteRangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}

// reset empties both stores, brings them to the same revision, and returns it.
func (p pair) reset(t testing.TB) int64 {
	t.Helper()
	members := []*member{p.etcd, p.balsa[0]}
	for _, m := range members {
		m.disarmAll(t)
		m.mustSend(t, everything)
		m.revokeAll(t)
	}
	before := [2]int64{p.etcd.revision(t), p.balsa[0].revision(t)}
	if before[0] != before[1] {
		put := &pb.PutRequest{Key: []byte("level")}
		for i, m := range members {
			for range 1 + max(0, before[1-i]-before[i]) {
				m.mustSend(t, put)
			}
			m.mustSend(t, everything)
		}
	}
	base := p.etcd.revision(t)
	if other := p.balsa[0].revision(t); other != base {
		t.Fatalf("the stores cannot be brought to the same revision: etcd is at %d, Balsa at %d", base, other)
	}
	return base
}

func (m *member) mustSend(t testing.TB, request proto.Message) {
	t.Helper()
	if o := m.send(t, request); o.response == nil {
		t.Fatalf("%s: %s %s: %s", m.name, verb(request), text(request), o)
	}
}

func (m *member) revision(t testing.TB) int64 {
	t.Helper()
	r, err := m.kv.Range(context.Background(), &pb.RangeRequest{Key: []byte("a")})
	if err != nil {
		t.Fatalf("%s: %v", m.name, err)
	}
	return r.Header.Revision
}

// difference is the first response in a sequence in which Balsa differs from etcd.
type difference struct {
	calls       []call // up to the call whose responses differ
	base        int64
	etcd, balsa fmt.Stringer
}

// String formats the difference as a case for testdata, with the two responses.
func (d *difference) String() string {
	var b strings.Builder
	for _, c := range d.calls {
		fmt.Fprintf(&b, "\t%s\n", c)
	}
	fmt.Fprintf(&b, "responses to the last call, with revisions relative to %d:\n\tetcd   %s\n\tBalsa  %s",
		d.base, d.etcd, d.balsa)
	if m := d.calls[len(d.calls)-1].member; m != 0 {
		fmt.Fprintf(&b, "\n\t(Balsa's %s)", role(m))
	}
	return b.String()
}

// run sends the calls to both, in order. It returns the first difference, or nil if there is none. seen, if it is
// not nil, gets etcd's outcomes.
func (p pair) run(t testing.TB, calls []call, seen func(call, outcome)) *difference {
	t.Helper()
	base := p.reset(t)
	var streams *watches
	if slices.ContainsFunc(calls, func(c call) bool { return isWatch(c.request) }) {
		streams = p.openWatches(t)
		defer streams.close()
		base = streams.base
	}
	for i, c := range calls {
		request := rebase(c.request, base)
		if isWatch(request) {
			if d := streams.send(t, request.(*pb.WatchRequest)); d != nil {
				return &difference{calls: calls[:i+1], base: base, etcd: d.etcd, balsa: d.balsa}
			}
			if seen != nil {
				seen(c, outcome{response: request})
			}
			continue
		}
		if _, ok := request.(*pb.CompactionRequest); ok && streams != nil {
			// A watch that has not caught up might be canceled by the request, or not.
			if d := streams.compare(t); d != nil {
				return &difference{calls: calls[:i+1], base: base, etcd: d.etcd, balsa: d.balsa}
			}
		}
		want, got := p.etcd.send(t, request), p.balsa[c.member].send(t, request)
		if seen != nil {
			seen(c, want)
		}
		if !same(request, want, got) {
			return &difference{calls: calls[:i+1], base: base, etcd: want, balsa: got}
		}
	}
	if streams != nil {
		if d := streams.compare(t); d != nil {
			return &difference{calls: calls, base: base, etcd: d.etcd, balsa: d.balsa}
		}
	}
	return nil
}

func isWatch(request proto.Message) bool {
	_, ok := request.(*pb.WatchRequest)
	return ok
}

const (
	// shrinkRunsMax bounds the number of runs used to shrink a sequence.
	shrinkRunsMax = 400
	// shrinkTimeout is short, because most of these runs wait for an event that never arrives.
	shrinkTimeout = 2 * time.Second
)

// shrink searches for a shorter sequence that also ends in a difference. It first removes calls, many at a time, and
// then parts of requests.
func (p pair) shrink(t testing.TB, d *difference) *difference {
	p.timeout = shrinkTimeout
	runs := 0
	try := func(calls []call) bool {
		if runs++; runs > shrinkRunsMax || len(calls) == 0 {
			return false
		}
		found := p.run(t, calls, nil)
		if found != nil {
			d = found
		}
		return found != nil
	}
	fewer := func() {
		for size := len(d.calls); size > 0; size /= 2 {
			for from := len(d.calls) - size; from >= 0; from -= size {
				if from+size <= len(d.calls) {
					try(slices.Delete(slices.Clone(d.calls), from, from+size))
				}
			}
		}
	}
	fewer()
	for i := 0; i < len(d.calls); i++ {
		for again := true; again; {
			again = false
			if i >= len(d.calls) {
				break
			}
			for _, simpler := range simplifications(d.calls[i].request) {
				calls := slices.Clone(d.calls)
				calls[i].request = simpler
				if try(calls) {
					again = true
					break
				}
			}
		}
		if i < len(d.calls) && d.calls[i].member != 0 {
			calls := slices.Clone(d.calls)
			calls[i].member = 0
			try(calls)
		}
	}
	fewer() // simpler requests may need fewer calls before them
	return d
}
