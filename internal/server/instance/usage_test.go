package instance

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/usagepb"
	"github.com/balsa-raft/balsa/internal/server/member/reports"
	"github.com/balsa-raft/balsa/internal/server/rpc"
)

// askSpace calls Space as a client does.
func askSpace(t *testing.T, s *testServer, q *usagepb.Question) *usagepb.SpaceAnswer {
	t.Helper()
	resp := &usagepb.SpaceAnswer{}
	if err := s.conn.Invoke(context.Background(), "/balsa.usage.Usage/Space", q, resp); err != nil {
		t.Fatal(err)
	}
	return resp
}

// TestUsage: clients' keys and requests are reported by prefix.
func TestUsage(t *testing.T) { simulate(t, testUsage) }

func testUsage(t *testing.T) {
	s := start(t, nil)
	c := caller{t, s.conn}
	const keys = 3*reports.ScanStep/2 + 7 // enough that the scan sleeps
	for i := 0; i < keys; {
		var ops strings.Builder
		for range 128 {
			if i < keys {
				fmt.Fprintf(&ops, `success: {request_put: {key: "/app/%d/%d" value: "0123456789"}} `, i%2, i)
				i++
			}
		}
		if got := c.call("Txn", ops.String()); !strings.Contains(got, "succeeded") {
			t.Fatal(got)
		}
	}
	c.call("Put", `key: "other/1" value: "1"`)
	c.call("Put", `key: "other/1" value: "2"`)
	c.call("DeleteRange", `key: "other/1"`)
	resp := askSpace(t, s, &usagepb.Question{})
	got := map[string]*usagepb.Prefix{}
	for _, p := range resp.Prefixes {
		got[string(p.Prefix)] = p
	}
	if all := resp.Prefixes[0]; len(all.Prefix) != 0 || all.Keys != keys || all.Bytes != s.Store.Size() {
		t.Errorf("the total is %v, want %d keys of %d bytes", all, keys, s.Store.Size())
	}
	if a, b := got["/app/0/"], got["/app/1/"]; a.GetKeys() != (keys+1)/2 || b.GetKeys() != keys/2 || a.OldBytes != 0 {
		t.Errorf("/app/0/: %v; /app/1/: %v", a, b)
	}
	if other := got["other/"]; other != nil && (other.Keys != 0 || other.OldBytes != other.Bytes || other.Bytes == 0) {
		t.Errorf("a deleted key is %v", other)
	}
	below := askSpace(t, s, &usagepb.Question{Prefix: []byte("/app/1/"), Depth: 1}).Prefixes
	if string(below[0].Prefix) != "/app/1/" || below[0].Keys != keys/2 {
		t.Errorf("below /app/1/ there is %v", below[0])
	}
	if err := s.conn.Invoke(context.Background(), "/balsa.usage.Usage/Space", &usagepb.Question{Depth: -1},
		resp); status.Code(err) != codes.InvalidArgument {
		t.Errorf("a negative depth: %v", err)
	}
}

// TestRequestsOfClients: a request is reported soon after a member has served it.
func TestRequestsOfClients(t *testing.T) { simulate(t, testRequestsOfClients) }

func testRequestsOfClients(t *testing.T) {
	s := start(t, nil)
	c := caller{t, s.conn}
	c.call("Put", `key: "other/1" value: "1"`)
	c.call("Put", `key: "another/1" value: "1"`)
	c.call("DeleteRange", `key: "other/1"`)
	c.call("Range", `key: "other/" range_end: "other0"`)
	stream, err := pb.NewKVClient(s.conn).RangeStream(context.Background(), &pb.RangeRequest{Key: []byte("other/2")})
	for err == nil {
		_, err = stream.Recv()
	}
	for deadline := time.Now().Add(testTimeout); ; time.Sleep(50 * time.Millisecond) {
		resp := &usagepb.RequestsAnswer{}
		if err := s.conn.Invoke(context.Background(), "/balsa.usage.Usage/Requests",
			&usagepb.Question{Prefix: []byte("other/")}, resp); err != nil {
			t.Fatal(err)
		}
		all, seconds := resp.Prefixes[0], float64(resp.WindowMs)/1000
		if all.Writes*seconds == 2 && all.Reads*seconds == 2 && resp.MemberId == s.config.ID {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the requests are not counted: %v", resp)
		}
	}
}

// TestSpaceIsRemembered: a repeated query gets the cached response, and the cache is bounded.
func TestSpaceIsRemembered(t *testing.T) { simulate(t, testSpaceIsRemembered) }

func testSpaceIsRemembered(t *testing.T) {
	s := start(t, nil)
	u := rpc.NewUsage(s.Member)
	ask := func(prefix string) int64 {
		t.Helper()
		resp, err := u.Space(context.Background(), &usagepb.Question{Prefix: []byte(prefix)})
		if err != nil {
			t.Fatal(err)
		}
		return resp.Prefixes[0].Keys
	}
	ask("")
	u.Spaces[0].Until = time.Now().Add(time.Hour)
	caller{t, s.conn}.call("Put", `key: "a" value: "1"`)
	if n := ask(""); n != 0 {
		t.Errorf("%d keys: they were counted again", n)
	}
	u.Spaces[0].Until = time.Now().Add(-1)
	if n := ask(""); n != 1 || len(u.Spaces) != 1 {
		t.Errorf("%d keys, and %d results are cached", n, len(u.Spaces))
	}
	for i := range 20 {
		ask(fmt.Sprint("p", i))
	}
	if len(u.Spaces) != rpc.SpacesMax {
		t.Errorf("%d results are cached", len(u.Spaces))
	}
	// Other calls wait while a response is computed, and can give up.
	u.Turn <- struct{}{}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := u.Space(ctx, &usagepb.Question{}); status.Code(err) != codes.Canceled {
		t.Errorf("a call that waits for a scan got %v", err)
	}
}
