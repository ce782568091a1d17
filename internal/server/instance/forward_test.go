package instance

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/audit"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

const writeUnknown = "Unavailable: etcdserver: request timed out"

// TestForwardedMethods: a member without a leader serves all but the rpcinfo.Local methods through its proxy.
func TestForwardedMethods(t *testing.T) { simulate(t, testForwardedMethods) }

func testForwardedMethods(t *testing.T) {
	c := newProxyCluster(t, nil)
	c.origin.loseQuorum()
	c.origin.forwardTo(t, c.proxy)
	c.proxy.forwardTo(t, c.origin) // a second hop would loop
	time.Sleep(time.Second)
	conn := &testServer{conn: c.origin.Routing.Route().Conn.ClientConn}
	notServed := regexp.MustCompile("etcdserver: no leader|timed out|forward")
	for name, m := range rpcinfo.Methods {
		isLocal := m.WhenDegraded == rpcinfo.Local
		got := c.origin.firstError(t, name, true, false)
		if notServed.MatchString(got) != (isLocal && m.Needs != rpcinfo.NeedsNothing) {
			t.Errorf("%s: %q", name, got)
		}
		if isLocal || strings.HasPrefix(name, "/v3") { // of locks and elections, a proxy serves only the steps
			expectText(t, conn.firstError(t, name, false, true), "is not forwarded")
		}
		if last := path.Base(name); last == "Lock" || last == "Campaign" { // or the other would wait
			c.mustCall("DeleteRange", `key:"/" range_end:"0"`)
		}
	}
}

// TestForwardWithLockedStore: only a write that was in flight waits for the store's lock. A simulated clock would stop
// at the lock.
func TestForwardWithLockedStore(t *testing.T) {
	t.Parallel()
	c := newProxyCluster(t, func(c *Config) { auditTo(t, c, audit.KindAll) })
	_, root, _ := c.origin.withUsers(t)
	c.mustCall("Put", `key:"a" value:"1"`, "token", root)
	locked, unlock := make(chan struct{}), make(chan struct{})
	release := sync.OnceFunc(func() { close(unlock) })
	defer release()
	go c.origin.Store.(*kv.Store).Apply(func(func(balsa.Entry[kv.Command, kv.Response]) bool) {
		close(locked)
		<-unlock
	})
	<-locked
	defer time.AfterFunc(testTimeout, func() { c.origin.conn.Close() }).Stop()
	read := c.callAsync("Range", `key:"a" serializable:true`, "token", root)
	write := c.callAsync("Put", `key:"z"`, "token", root)
	w := newWatcher(t, pb.NewWatchClient(c.conn), "token", root)
	w.create(&pb.WatchCreateRequest{Key: []byte("a")})
	eventually(t, "the calls wait", func() bool { return len(c.origin.Budget.Meter.Unclaimed()) == 2 })

	c.origin.forwardTo(t, c.proxy)
	expectText(t, <-read, `value:"1"`)
	c.login("ann", "a")
	expectText(t, w.next(), "created")
	c.mustCall("Put", `key:"a" value:"2"`, "token", root)
	expectText(t, w.next(), "PUT a=2")
	for method, request := range map[string]string{
		"Status": "", "MemberList": "", "Put": `key:"b"`, "Txn": "", "LeaseGrant": "TTL:60", "Lock": `name:"l"`,
	} {
		c.mustCall(method, request, "token", root)
	}
	if _, created := c.watch("a", root); !created.Created || created.Canceled {
		t.Error(created)
	}
	release()
	expectText(t, <-write, "revision:")
}

// TestForwardedHeaders: responses describe the member that the client has called.
func TestForwardedHeaders(t *testing.T) { simulate(t, testForwardedHeaders) }

func testForwardedHeaders(t *testing.T) {
	c := newProxyCluster(t, func(c *Config) { c.Version = c.Name })
	c.origin.stallWALSyncs(t)
	c.origin.forwardTo(t, c.proxy)
	events, _ := watchOverHTTP(t, c.origin)
	own := fmt.Sprintf(`"member_id":"%d"`, c.origin.config.ID)
	for route, body := range map[string]string{
		"kv/put": `{"key":"YQ=="}`, "kv/range": `{"key":"YQ==","range_end":"eg=="}`, "lock/lock": `{"name":"bA=="}`,
		"lease/keepalive": `{"ID":1}`, "cluster/member/list": "{}", "maintenance/status": "{}",
	} {
		_, got := post(t, c.origin.address(), "/v3/"+route, body)
		expectText(t, got, own)
	}
	event, _ := events.ReadString('\n')
	expectText(t, event, own)

	c.mustCall("Alarm", "action:ACTIVATE alarm:NOSPACE memberID:1")
	var header metadata.MD
	got, err := pb.NewMaintenanceClient(c.conn).Status(t.Context(), &pb.StatusRequest{}, grpc.Header(&header))
	if err != nil || got.Header.Revision != 3 || got.RaftAppliedIndex != uint64(c.origin.Status().AppliedIndex) {
		t.Fatal(got, err)
	}
	expectText(t, fmt.Sprint(got.Errors), "memberID:1 alarm:NOSPACE")
	expectText(t, fmt.Sprint(header[etcdapi.MetadataVersion]), "["+c.origin.config.Name+"]")
}

// TestForwardedReadsAreMonotonic: a member that is behind serves nothing, whether it is the proxy or the origin.
func TestForwardedReadsAreMonotonic(t *testing.T) {
	for name, fallBehind := range map[string]func(*testing.T, *proxyCluster) (resume func()){
		"proxy": func(t *testing.T, c *proxyCluster) func() {
			resume := c.proxy.stallWALSyncs(t)
			c.mustCall("Put", `key:"a" value:"new"`)
			c.origin.forwardTo(t, c.proxy)
			return resume
		},
		"origin": func(t *testing.T, c *proxyCluster) func() {
			resume := c.origin.stallWALSyncs(t)
			c.origin.forwardTo(t, c.proxy)
			c.mustCall("Put", `key:"a" value:"new"`)
			c.origin.loseProxy(t)
			c.mustCall("HashKV", "")
			return resume
		},
		"origin after a watch": func(t *testing.T, c *proxyCluster) func() {
			resume := c.origin.stallWALSyncs(t)
			c.origin.forwardTo(t, c.proxy)
			caller{t, c.leader.conn}.mustCall("Put", `key:"a" value:"new"`)
			c.watch("a", "")
			c.origin.loseProxy(t)
			return resume
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := newProxyCluster(t, nil)
				time.AfterFunc(time.Second, fallBehind(t, c))
				w := newWatcher(t, pb.NewWatchClient(c.conn))
				w.create(&pb.WatchCreateRequest{Key: []byte("a")})
				expectText(t, c.call("Range", `key:"a" serializable:true`), `value:"new"`)
				w.expect("0 @2 created")
			})
		})
	}
}

// TestForwardingEndsOnceCaughtUp: afterwards, serializable reads need no quorum again.
func TestForwardingEndsOnceCaughtUp(t *testing.T) { simulate(t, testForwardingEndsOnceCaughtUp) }

func testForwardingEndsOnceCaughtUp(t *testing.T) {
	c := newProxyCluster(t, nil)
	resume := c.origin.stallWALSyncs(t)
	c.origin.forwardTo(t, c.proxy)
	c.mustCall("Put", `key:"a" value:"1"`)
	w := newWatcher(t, pb.NewWatchClient(c.conn))
	w.create(&pb.WatchCreateRequest{Key: []byte("a")})
	for _, proxy := range []health.Member{{}, {Degraded: health.WAL, HasRecovered: true}} {
		proxy.ID = balsa.NodeID(c.proxy.config.ID)
		c.origin.Config.Health.Publish(health.View{Peers: []health.Member{proxy}})
		time.Sleep(3 * time.Second)
	}
	c.mustCall("Put", `key:"a" value:"2"`)
	w.expect("0 @2 created", "0 @3 PUT a=2")
	resume()
	eventually(t, "the member serves locally", func() bool { return c.origin.Routing.Route() == nil })
	c.mustCall("Put", `key:"a" value:"3"`)
	w.expect("0 @4 PUT a=3")
	c.leader.Close()
	c.proxy.Close()
	expectText(t, c.call("Range", `key:"a" serializable:true`), `value:"3"`)
	_, metrics := httpGet(t, c.origin, "/metrics")
	expectText(t, metrics, "balsa_forwarded_calls_total 3\n")
	expectText(t, metrics, "balsa_route_changes_total 2\n")
}

// TestForwardedIdentity: the proxy authorizes the client, although the origin does not know that authentication is
// on. The origin audits all calls, and the proxy the writes.
func TestForwardedIdentity(t *testing.T) { simulate(t, testForwardedIdentity) }

func testForwardedIdentity(t *testing.T) {
	logs := map[uint64]func() string{}
	c := newProxyCluster(t, func(c *Config) {
		c.ClientCertAuth, logs[c.ID] = true, auditTo(t, c, audit.KindAll)
	})
	resume := c.origin.stallWALSyncs(t)
	c.origin.forwardTo(t, c.proxy)
	_, root, ann := c.origin.withUsers(t)
	c.mustCall("Range", `key:"by token"`, "token", ann)
	expectText(t, c.call("Put", `key:"a"`, "token", ann), denied)
	c.origin.withCertificate(t, "ann").mustCall("Range", `key:"by certificate"`)
	c.watch("by watch", ann)
	c.mustCall("LeaseGrant", "ID:1 TTL:60", "token", root)
	c.mustCall("Put", `key:"leased" lease:1`, "token", root)
	c.mustCall("LeaseRevoke", "ID:1", "token", root)
	c.mustCall("LeaseGrant", "ID:0xabcdef12 TTL:60", "token", root)
	c.mustCall("Lock", `name:"l" lease:0xabcdef12`, "token", root)
	c.mustCall("Unlock", `key:"l/abcdef12"`, "token", root)
	expectText(t, c.call("HashKV", ""), unknown)
	expectText(t, c.call("HashKV", "", "token", ann), denied)
	c.mustCall("HashKV", "", "token", root)
	c.mustCall("UserRevokeRole", `name:"ann" role:"reader"`, "token", root)
	expectText(t, c.call("Range", `key:"a" serializable:true`, "token", ann), denied)

	var claimed []string
	for key, values := range (rpcinfo.Origin{Member: 1, CertificateUser: "root"}).Metadata() {
		claimed = append(claimed, key, values[0])
	}
	expectText(t, c.call("Range", `key:"a"`, claimed...), unknown)
	expectText(t, caller{t, c.leader.conn}.call("Range", `key:"a"`, claimed...), unknown)

	resume()
	c.origin.Close()
	c.proxy.Close()
	reads := []string{`"user":"ann".*"by token"`, `"user":"ann".*"by certificate"`, `"user":"ann".*"by watch"`}
	writes := []string{
		`"root".*"Put","key":"leased"`, `"LeaseRevoke".*"leased"`, `"root".*"Lock","key":"l"`, `"Unlock","key":"l"`,
	}
	expectLines(t, logs[c.origin.config.ID](), 1, append(reads, writes...)...)
	expectLines(t, logs[c.origin.config.ID](), 0, "abcdef12", "forwarded_by")
	expectLines(t, logs[c.proxy.config.ID](), 1, append(writes, `"forwarded_by".*"AuthEnable"`)...)
	expectLines(t, logs[c.proxy.config.ID](), 0, append(reads, "abcdef12")...)
}

func expectLines(t *testing.T, log string, want int, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if n := len(regexp.MustCompile(pattern).FindAllString(log, -1)); n != want {
			t.Errorf("%d lines match %s, want %d:\n%s", n, pattern, want, log)
		}
	}
}

// TestOnlyMembersForward: a server that its proxy rejects keeps serving its clients itself.
func TestOnlyMembersForward(t *testing.T) { simulate(t, testOnlyMembersForward) }

func testOnlyMembersForward(t *testing.T) {
	c := newProxyCluster(t, nil)
	withoutOrigin := func(s node.Status) node.Status {
		s.Members = slices.DeleteFunc(s.Members, func(m node.Member) bool { return m.ID == c.origin.Status().ID })
		return s
	}
	c.proxy.node.status.Store(&withoutOrigin)
	c.origin.Config.Health.Publish(health.View{Proxy: c.proxy.Status().ID})
	time.Sleep(3 * time.Second)
	if c.origin.Routing.Route() != nil {
		t.Error("the proxy has accepted a server that is not a member")
	}
	c.mustCall("Put", `key:"a"`)
}

// withCertificate returns a client of a new TLS listener.
func (s *testServer) withCertificate(t *testing.T, name string) caller {
	ca, pool := testcerts.NewCA(t), x509.NewCertPool()
	pool.AppendCertsFromPEM(ca.Cert)
	l, err := s.config.Env.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	both := &tls.Config{
		Certificates: []tls.Certificate{clientCert(t, ca, name)}, RootCAs: pool, ClientCAs: pool,
		ClientAuth: tls.RequireAndVerifyClientCert, NextProtos: []string{"h2"},
	}
	s.serveClients(listener.Listener{Listener: l, TLS: both})
	return caller{t, dial(t, l.Addr().String(), grpc.WithTransportCredentials(credentials.NewTLS(both)))}
}

func TestForwardedLimits(t *testing.T) { simulate(t, testForwardedLimits) }

func testForwardedLimits(t *testing.T) {
	c := newProxyCluster(t, func(c *Config) { c.MaxClientWatches, c.MaxClientStreams = 1, 2 })
	c.origin.forwardTo(t, c.proxy)
	c.mustCall("Put", fmt.Sprintf(`key:"a" value:%q`, strings.Repeat("v", 1<<20)))
	c.mustCall("Range", `key:"a"`)
	eventually(t, "the memory is released", func() bool { return c.origin.Budget.Held()+c.proxy.Budget.Held() == 0 })
	for s, want := range map[*testServer]string{c.origin: "ResourceExhausted", c.proxy: "count:1"} {
		const all = 1 << 50
		s.Budget.Force(nil, all)
		expectText(t, c.call("Range", `key:"a"`), want)
		s.Budget.Give(nil, all)
	}

	caller{t, c.proxy.conn}.watch("a", "") // the proxy's own client at the same address counts separately
	w := newWatcher(t, pb.NewWatchClient(c.conn))
	w.create(&pb.WatchCreateRequest{Key: []byte("a")})
	w.create(&pb.WatchCreateRequest{Key: []byte("b")})
	w.expect("0 @2 created")
	expectText(t, w.next(), "max-client-watches")
	newHolder(t, c.origin).renew(1)
	expectText(t, c.call("Range", `key:"b"`), "max-client-streams")
}
