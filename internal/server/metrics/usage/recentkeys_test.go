package usage

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func putCall(key string) *rpcinfo.Call {
	return &rpcinfo.Call{Request: &pb.PutRequest{Key: []byte(key)}}
}

// TestRequestsAreCounted: if there are few requests, each is counted, for ten seconds.
func TestRequestsAreCounted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &RecentKeys{}
		want := func(key string, n int64) {
			t.Helper()
			got := r.Recent("")[key]
			if got == nil {
				got = &Counts{}
			}
			if got[writes] != n || got[reads] != 0 {
				t.Errorf("%v of %s, want %d writes", *got, key, n)
			}
		}
		for i := range 3 * 1000 {
			r.Count(putCall(fmt.Sprint("k", i%2)), nil, 0)
			time.Sleep(time.Millisecond)
		}
		time.Sleep(time.Second)
		want("k0", 1500)
		time.Sleep(7500 * time.Millisecond) // the first second has left the window
		want("k0", 1000)
		time.Sleep(time.Minute)
		want("k0", 0)
	})
}

// TestManyRequestsAreSampled: a high request rate uses no more memory, and the sample approximates each key's count.
// When the rate drops, every request is counted again immediately.
func TestManyRequestsAreSampled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &RecentKeys{}
		const rate = 100_000
		for range RequestSeconds {
			for i := range rate {
				key := []string{"half", "tenth", "x", "half", "x", "half", "x", "half", "x", "half"}[i%10]
				r.Count(putCall(key), nil, 0)
			}
			time.Sleep(time.Second)
		}
		for _, s := range r.seconds {
			if len(s.kept) >= requestsMax || cap(s.kept) > 2*requestsMax {
				t.Errorf("%d requests are kept for one second", len(s.kept))
			}
		}
		got := r.Recent("")
		for key, share := range map[string]float64{"half": 0.5, "tenth": 0.1, "x": 0.4} {
			// This is six times the standard deviation, for at least half of requestsMax in a second.
			off := 6 * math.Sqrt(share*(1-share)/(RequestSeconds*requestsMax/2))
			if n := float64(got[key][writes]) / (RequestSeconds * rate); math.Abs(n-share) > off+0.05*share {
				t.Errorf("%s has %.3f of all, want %.3f", key, n, share)
			}
		}
		r.Count(putCall("few"), nil, 0)
		time.Sleep(time.Second)
		if n := r.Recent("few")["few"]; n == nil || n[writes] != 1 {
			t.Errorf("the only request of a second counts as %v", n)
		}
	})
}

// TestRequestsOfTransactions: the operations that were applied count.
func TestRequestsOfTransactions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		put := func(key string) *pb.RequestOp {
			return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key)}}}
		}
		get := func(key string) *pb.RequestOp {
			return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(key)}}}
		}
		inner := &pb.TxnRequest{Success: []*pb.RequestOp{put("no")}, Failure: []*pb.RequestOp{get("inner")}}
		txn := &pb.TxnRequest{
			Compare: []*pb.Compare{{Key: []byte("compared")}},
			Success: []*pb.RequestOp{put("a"), get("b"), {Request: &pb.RequestOp_RequestTxn{RequestTxn: inner}}},
		}
		r := &RecentKeys{}
		r.Count(&rpcinfo.Call{Request: txn, Response: &pb.TxnResponse{Succeeded: true,
			Responses: []*pb.ResponseOp{{}, {},
				{Response: &pb.ResponseOp_ResponseTxn{ResponseTxn: &pb.TxnResponse{}}}}}}, nil, 0)
		r.Count(&rpcinfo.Call{Request: txn, Response: &pb.TxnResponse{}}, nil, 0)
		r.Count(&rpcinfo.Call{Request: txn}, nil, 0) // has failed
		r.Count(&rpcinfo.Call{Request: &pb.TxnRequest{Success: []*pb.RequestOp{nil, {}}}}, nil, 0)
		r.Count(&rpcinfo.Call{Request: &pb.DeleteRangeRequest{Key: make([]byte, 5000)}}, nil, 0)
		time.Sleep(time.Second)
		got := ""
		for _, key := range []string{"a", "b", "inner", "no", "compared", string(make([]byte, RequestKeyMax))} {
			if u := r.Recent(key)[key]; u != nil {
				got += fmt.Sprintf("%.10q %d %d; ", key, u[reads], u[writes])
			}
		}
		want := `"a" 0 2; "b" 2 0; "inner" 1 0; "no" 0 1; "compared" 1 0; "` + strings.Repeat(`\x00`, 10) + `" 0 1; `
		if got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	})
}

// TestRareLargeUsesAreSampled: one list of 10 MB per second shows among 50,000 small writes, and names its client.
func TestRareLargeUsesAreSampled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, lister, writer := &RecentKeys{}, &fair.Ledger{}, &fair.Ledger{}
		for range 3 {
			Record(r, "/pods/", Use{Client: lister, Reads: 1, Bytes: 10e6})
			Record(r, "/nodes/a", Use{Client: lister, Reads: 1})
			for i := range 50_000 {
				Record(r, []string{"/a/x/1", "/a/y/1", "/b/1"}[i%3], Use{Client: writer, Writes: 1})
			}
			time.Sleep(time.Second)
		}
		if got := r.Recent("")["/pods/"]; got == nil || got[traffic] != 30e6 || got[reads] != 3 {
			t.Errorf("the lists count as %v", got)
		}
		if got := r.BusiestPrefixes(3 * time.Second); got[lister] != "/pods/" || got[writer] != "/a/" {
			t.Errorf("the busiest prefixes are %q and %q", got[lister], got[writer])
		}
	})
}
