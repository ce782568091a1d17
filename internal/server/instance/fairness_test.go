package instance

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/usagepb"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// greedyHost is the address of the client that takes too much. The well-behaved one is testServer.conn.
const greedyHost = "127.0.0.66"

func openWatch(ctx context.Context, conn *grpc.ClientConn, key string) error {
	stream, err := pb.NewWatchClient(conn).Watch(ctx)
	if err != nil {
		return err
	}
	create := &pb.WatchCreateRequest{Key: []byte(key)}
	stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	created, err := stream.Recv()
	if created.GetCanceled() {
		return errors.New(created.CancelReason)
	}
	return err
}

func openRenewal(ctx context.Context, conn *grpc.ClientConn) error {
	stream, err := pb.NewLeaseClient(conn).LeaseKeepAlive(ctx)
	if err != nil {
		return err
	}
	stream.Send(&pb.LeaseKeepAliveRequest{ID: 1})
	_, err = stream.Recv()
	return err
}

// leakUntilRefused returns how often open has succeeded.
func leakUntilRefused(t *testing.T, open func() error) int {
	t.Helper()
	for n := range 5000 {
		if err := open(); err != nil {
			expectText(t, err.Error(), "memory limit")
			return n
		}
	}
	t.Fatal("nothing was refused")
	return 0
}

// findingsOf returns the problems and the evidence of one check.
func findingsOf(ctx context.Context, t *testing.T, s *testServer, check string) (text string) {
	t.Helper()
	var d diagnosis.Diagnosis
	if err := grpcjson.Call(ctx, s.conn, diagnosis.MethodDiagnose, struct{}{}, &d); err != nil {
		t.Fatal(err)
	}
	for _, f := range d.Findings {
		if f.Check == check {
			text += fmt.Sprintln(f.Problem, f.Evidence)
		}
	}
	return text
}

// awaitMeasurement returns after the member has measured its clients' load.
func awaitMeasurement() { time.Sleep(5 * time.Second) }

// TestLeaksHurtOnlyTheirClient: whatever a client leaks, it gets all that there is, another client can still watch and
// renew, and the doctor names the first one.
func TestLeaksHurtOnlyTheirClient(t *testing.T) {
	type leak struct {
		open       func(*testing.T, *testServer) error
		least      int // what a sole client must get
		streamsMax int64
	}
	overGRPC := func(open func(context.Context, *grpc.ClientConn) error) func(*testing.T, *testServer) error {
		var conn *grpc.ClientConn
		return func(t *testing.T, s *testServer) error {
			if conn == nil {
				conn = dialFrom(t, s, greedyHost)
			}
			return open(t.Context(), conn)
		}
	}
	watchOf := func(key string) func(*testing.T, *testServer) error {
		return overGRPC(func(ctx context.Context, c *grpc.ClientConn) error { return openWatch(ctx, c, key) })
	}
	simulateEach(t, map[string]leak{
		"watch streams":     {watchOf("/leak/a"), 109, 4 << 20},
		"keepalive streams": {overGRPC(openRenewal), 145, 4 << 20},
		"watchers":          {watchOf("/leak/" + strings.Repeat("k", 3000)), 300, 1 << 30},
		"streams over HTTP": {openWatchOverHTTP, 24, 4 << 20},
	}, func(t *testing.T, l leak) {
		s := start(t, nil)
		s.Budget.Meter.Streams.SetCapacity(l.streamsMax)
		s.setCapacity(4 << 20)
		if n := leakUntilRefused(t, func() error { return l.open(t, s) }); n < l.least {
			t.Errorf("a sole client got only %d", n)
		}
		for range 5 {
			if err := errors.Join(openWatch(t.Context(), s.conn, "a"), openRenewal(t.Context(), s.conn)); err != nil {
				t.Fatalf("another client: %v", err)
			}
		}
		expectText(t, findingsOf(t.Context(), t, s, "refused-calls"), "The client "+greedyHost+" held the most")
	})
}

func openWatchOverHTTP(t *testing.T, s *testServer) error {
	web := &http.Transport{DialContext: simulationOf(t).network.Host(greedyHost).DialContext}
	body := strings.NewReader(`{"create_request":{"key":"YQ=="}}`)
	r, _ := http.NewRequestWithContext(t.Context(), "POST", "http://"+s.address()+"/v3/watch", body)
	response, err := web.RoundTrip(r)
	if err != nil {
		return err
	}
	t.Cleanup(func() { response.Body.Close(); web.CloseIdleConnections() })
	first := make([]byte, 1000)
	n, _ := response.Body.Read(first)
	if !strings.Contains(string(first[:n]), `"created":true`) {
		return errors.New(string(first[:n]))
	}
	return nil
}

// TestUsersAtOneAddressShareFairly: they also share a connection. Only root learns who has leaked, and which keys.
func TestUsersAtOneAddressShareFairly(t *testing.T) { simulate(t, testUsersAtOneAddressShareFairly) }

func testUsersAtOneAddressShareFairly(t *testing.T) {
	s := start(t, nil)
	_, rootToken, annToken := s.withUsers(t)
	root := metadata.AppendToOutgoingContext(t.Context(), "token", rootToken)
	ann := metadata.AppendToOutgoingContext(t.Context(), "token", annToken)
	awaitMeasurement()
	s.Budget.Meter.Streams.SetCapacity(4 << 20)
	leakUntilRefused(t, func() error { return openWatch(root, s.conn, "/secret/a") })
	if err := openWatch(ann, s.conn, "a"); err != nil {
		t.Errorf("another user: %v", err)
	}
	awaitMeasurement()
	forRoot := findingsOf(root, t, s, "refused-calls")
	expectText(t, forRoot, "The client root at 127.0.0.1 held")
	expectText(t, forRoot, "/secret/")
	var survey diagnosis.Survey
	if err := grpcjson.Call(ann, s.conn, diagnosis.MethodSurvey, struct{}{}, &survey); err != nil {
		t.Fatal(err)
	}
	r := survey.Observations[0].Report
	forAnn := fmt.Sprint(findingsOf(ann, t, s, "refused-calls"), r.Clients, r.Shortages)
	if strings.Contains(forAnn, "secret") || strings.Contains(forAnn, "127.0.0.1") || len(r.Shortages) != 1 {
		t.Errorf("another user sees: %s", forAnn)
	}
	time.Sleep(diagnosis.ShortageWindow)
	if shortages := s.Clients.Shortages(); len(shortages) > 0 {
		t.Errorf("minutes later: %v", shortages)
	}
}

// TestImportLeavesMemoryToOthers: its client holds all memory for calls, because its writes cannot commit.
func TestImportLeavesMemoryToOthers(t *testing.T) { simulate(t, testImportLeavesMemoryToOthers) }

func testImportLeavesMemoryToOthers(t *testing.T) {
	s := start(t, nil)
	putKeys(t, s, "/list/", 200, 2000)
	s.setCapacity(16 << 20)
	importer := pb.NewKVClient(dialFrom(t, s, greedyHost))
	resume := s.stallWALSyncs(t)
	defer resume()
	for i := range 600 {
		go importer.Put(t.Context(), &pb.PutRequest{Key: fmt.Append(nil, i), Value: make([]byte, 50_000)})
	}
	time.Sleep(10 * time.Millisecond)
	rest := s.Budget.Capacity() - s.Budget.Held() // which writes alone cannot take
	if rest < 0 || rest > s.Budget.Capacity()/2 {
		t.Fatalf("the import holds %d bytes", s.Budget.Held())
	}
	greedy := &s.Clients.Find(admit.ClientName{Address: greedyHost}).Ledger
	s.Budget.Force(greedy, rest)
	defer s.Budget.Give(greedy, rest)
	started := time.Now()
	list := &pb.RangeRequest{Key: []byte("/list/"), RangeEnd: []byte("/list0"), Serializable: true}
	if _, err := pb.NewKVClient(s.conn).Range(t.Context(), list); err != nil || time.Since(started) > 0 {
		t.Errorf("another client's list, after %v: %v", time.Since(started), err)
	}
	get := &pb.RangeRequest{Key: []byte("/list/00001"), Serializable: true}
	if _, err := importer.Range(t.Context(), get); err != nil || time.Since(started) > 0 {
		t.Errorf("the importer's own small read, after %v: %v", time.Since(started), err)
	}
}

func putKeys(t *testing.T, s *testServer, prefix string, keys, size int) {
	t.Helper()
	for first := 0; first < keys; first += 100 {
		txn := &kv.TxnRequest{}
		for i := first; i < first+100; i++ {
			put := &kv.PutRequest{Key: fmt.Appendf(nil, "%s%05d", prefix, i), Value: make([]byte, size)}
			txn.Success = append(txn.Success, kv.Op{Put: put})
		}
		if _, err := s.Node.Propose(t.Context(), kv.Command{Txn: txn}); err != nil {
			t.Fatal(err)
		}
	}
}

// TestEveryLongScanTakesASlot: while another client has all slots, long scans wait, and nothing else does.
func TestEveryLongScanTakesASlot(t *testing.T) {
	const all, few = `key:"/q/" range_end:"/q0"`, `key:"/q/" range_end:"/q/00100"`
	const oldest = ` limit:1 sort_target:CREATE sort_order:ASCEND`
	long := [][2]string{
		{"Range", all + oldest}, {"Range", all + ` sort_order:DESCEND keys_only:true`}, {"Range", all},
		{"Range", all + ` min_mod_revision:1000`}, {"Range", all + ` count_only:true revision:15`},
		{"Range", all + ` limit:1 revision:15`}, {"Range", `key:"/large/" range_end:"/large0"`},
		{"Txn", `success:{request_range:{` + all + oldest + `}}`},
		{"Txn", `compare:{` + all + ` target:VERSION result:GREATER version:0}`},
		{"Txn", `success:{request_put:{key:"a"}} success:{request_range:{` + all + oldest + `}}`},
	}
	short := [][2]string{
		{"Range", `key:"/q/00001"`}, {"Range", few}, {"Range", few + oldest}, {"Put", `key:"a"`},
		{"Range", few + ` limit:1`},
	}
	simulate(t, func(t *testing.T) {
		s := start(t, nil)
		putKeys(t, s, "/q/", 2000, 1)
		putKeys(t, s, "/large/", 100, 10_000)
		c := caller{t, s.conn}
		for _, call := range long {
			release := takeAllSlots(t, s)
			result := c.callAsync(call[0], call[1])
			for _, other := range short {
				c.mustCall(other[0], other[1])
			}
			time.Sleep(100 * time.Millisecond)
			if len(result) > 0 {
				t.Errorf("%s has taken no slot", call)
			}
			release()
			expectText(t, <-result, "header:")
		}
		s.expectNothingHeld(t)
	})
}

// TestScansOfWritesAreCounted: a compare returns no key.
func TestScansOfWritesAreCounted(t *testing.T) {
	const all = `key:"/q/" range_end:"/q0"`
	simulate(t, func(t *testing.T) {
		s := start(t, nil)
		putKeys(t, s, "/q/", 2000, 1)
		c, client := caller{t, s.conn}, s.Clients.Find(admit.ClientName{Address: "127.0.0.1"})
		c.mustCall("Txn", `compare:{`+all+` result:GREATER version:0} success:{request_put:{key:"a"}}`)
		if got := client.KeysPerWrite.Load(); got < 2000 {
			t.Errorf("a compare has scanned %d keys", got)
		}
	})
}

// TestOversizedCallBlamesItsSender: another client holds more, but no shortage has caused the refusal.
func TestOversizedCallBlamesItsSender(t *testing.T) { simulate(t, testOversizedCallBlamesItsSender) }

func testOversizedCallBlamesItsSender(t *testing.T) {
	s := start(t, nil)
	putKeys(t, s, "/q/", 500, 10_000)
	s.setCapacity(4 << 20)
	s.Budget.Force(&s.Clients.Find(admit.ClientName{Address: "127.0.0.2"}).Ledger, 1<<20)
	expectText(t, caller{t, dialFrom(t, s, greedyHost)}.call("Range", `key:"/q/" range_end:"/q0"`), "memory limit")
	expectText(t, findingsOf(t.Context(), t, s, "refused-calls"), "The client "+greedyHost+" sent")
}

func takeAllSlots(t *testing.T, s *testServer) (release func()) {
	client := &s.Clients.Find(admit.ClientName{Address: greedyHost}).Ledger
	var held []*fair.Scan
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	for scan := (&fair.Scan{Client: client}); scan.Next(ctx, 0) == nil; scan = (&fair.Scan{Client: client}) {
		held = append(held, scan)
	}
	if len(held) == 0 {
		t.Fatal("a scan has kept its slot")
	}
	return func() {
		for _, scan := range held {
			scan.End()
		}
	}
}

// TestLedgerHasEveryKindOfCall: the bytes and keys of a list count for its client and its prefix, however it is sent.
func TestLedgerHasEveryKindOfCall(t *testing.T) {
	const keys, size = 1000, 1000
	simulateEach(t, map[string]func(*testing.T, *testServer){
		"unary": func(t *testing.T, s *testServer) {
			caller{t, s.conn}.mustCall("Range", `key:"/q/" range_end:"/q0"`)
		},
		"stream": func(t *testing.T, s *testServer) {
			list := &pb.RangeRequest{Key: []byte("/q/"), RangeEnd: []byte("/q0")}
			stream, err := pb.NewKVClient(s.conn).RangeStream(t.Context(), list)
			for err == nil {
				_, err = stream.Recv()
			}
		},
		"JSON": func(t *testing.T, s *testServer) {
			post(t, s.address(), "/v3/kv/range", `{"key":"L3Ev","range_end":"L3Ew"}`)
		},
	}, func(t *testing.T, list func(*testing.T, *testServer)) {
		s := start(t, nil)
		putKeys(t, s, "/q/", keys, size)
		for range 12 {
			list(t, s)
			time.Sleep(time.Second)
		}
		var got usagepb.RequestsAnswer
		if err := s.conn.Invoke(t.Context(), "/balsa.usage.Usage/Requests", &usagepb.Question{}, &got); err != nil {
			t.Fatal(err)
		}
		isOneList := func(bytes, scanned float64) bool {
			return bytes > 0.7*keys*size && bytes < 1.4*keys*size && scanned > 0.7*keys && scanned < 2.5*keys
		}
		client, prefix := got.Clients[0], got.Prefixes[0]
		isNamed := client.Name == "127.0.0.1" && client.BusiestPrefix == "/q/"
		if !isNamed || !isOneList(client.Traffic, client.ScannedKeys) {
			t.Errorf("the client: %v", client)
		}
		if !isOneList(prefix.Traffic, prefix.ScannedKeys) {
			t.Errorf("all keys: %v", prefix)
		}
	})
}

// TestForwardedCallsHaveTheirClient: the proxy charges the client, and not the member that has forwarded the call.
func TestForwardedCallsHaveTheirClient(t *testing.T) { simulate(t, testForwardedCallsHaveTheirClient) }

func testForwardedCallsHaveTheirClient(t *testing.T) {
	c := newProxyCluster(t, nil)
	c.origin.forwardTo(t, c.proxy)
	greedy := caller{t, dialFrom(t, c.origin, greedyHost)}
	for range 6 {
		greedy.mustCall("Put", fmt.Sprintf(`key:"/q/a" value:%q`, strings.Repeat("v", 100_000)))
		time.Sleep(time.Second)
	}
	for name, s := range map[string]*testServer{"origin": c.origin, "proxy": c.proxy} {
		_, busiest := s.Clients.Load()
		isNamed := len(busiest) > 0 && busiest[0].Name == greedyHost && busiest[0].Prefix == "/q/"
		if !isNamed || busiest[0].Bytes < 20_000 {
			t.Errorf("at the %s: %+v", name, busiest)
		}
	}
}
