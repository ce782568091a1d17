package instance

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/node"
)

// endpointHealth makes the call of "etcdctl endpoint health".
func (s *testServer) endpointHealth(t *testing.T) error {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	_, err := pb.NewKVClient(s.conn).Range(ctx, &pb.RangeRequest{Key: []byte("health")})
	return err
}

// expectFault checks that the member is live, and that all health checks fail. With an empty fault they must pass.
func (s *testServer) expectFault(t *testing.T, fault string) {
	t.Helper()
	isHealthy := fault == ""
	for path, want := range map[string]bool{
		"/livez": true, "/health?serializable=true": true, "/readyz": isHealthy, "/health": isHealthy,
	} {
		if code, body := httpGet(t, s, path); (code == http.StatusOK) != want {
			t.Errorf("%s: %d %s", path, code, body)
		}
	}
	status, err := pb.NewMaintenanceClient(s.conn).Status(t.Context(), &pb.StatusRequest{})
	text := strings.Join(status.GetErrors(), "; ")
	if err != nil || (text == "") != isHealthy || !strings.Contains(text, fault) {
		t.Errorf("the status has the errors %q, want %q: %v", text, fault, err)
	}
	if err := s.endpointHealth(t); (err == nil) != isHealthy {
		t.Errorf("endpoint health: %v", err)
	}
}

func TestHealthChecksAgreeInStall(t *testing.T) { simulate(t, testHealthChecksAgreeInStall) }

func testHealthChecksAgreeInStall(t *testing.T) {
	all := clusterOnHosts(t)
	leader, s := all[0], all[1]
	time.Sleep(3 * time.Second)
	resume := s.stallWALSyncs(t)
	caller{t, leader.conn}.mustCall("Put", `key: "k"`)
	time.Sleep(3 * time.Second)
	s.expectFault(t, "stalled (wal)")
	leader.expectFault(t, "")
	caller{t, s.conn}.mustCall("Range", `key: "health" limit: 1`)
	caller{t, s.conn}.mustCall("Range", `key: "health" serializable: true`)
	resume()
	time.Sleep(time.Second)
	s.expectFault(t, "")
}

func TestHealthChecksAgreeOnSignal(t *testing.T) { simulate(t, testHealthChecksAgreeOnSignal) }

func testHealthChecksAgreeOnSignal(t *testing.T) {
	c := newProxyCluster(t, nil)
	expect := func(v health.View, fault string) {
		t.Helper()
		v.Proxy = balsa.NodeID(c.proxy.config.ID)
		c.origin.Config.Health.Publish(v)
		time.Sleep(time.Second)
		c.origin.expectFault(t, fault)
	}
	for part := health.WAL; part < health.Components; part++ {
		expect(health.View{Self: health.Member{Degraded: part}}, "")
		expect(health.View{Self: health.Member{Degraded: part, Stalled: part}}, "stalled ("+part.String())
	}
	expect(health.View{Self: health.Member{Stalled: health.Apply}}, "") // all members apply a long batch
	applying := func(delay time.Duration) health.View {
		return health.View{Self: health.Member{Stalled: health.Apply, Delays: health.Delays{health.Apply: delay}}}
	}
	expect(applying(health.LongStall-time.Second), "")
	expect(applying(health.LongStall), "stalled (apply)")
	expect(health.View{WritesStalled: true}, "no write can commit")
	c.origin.node.loseLeader()
	expect(health.View{Self: health.Member{Degraded: health.Link}}, "no leader")
}

func TestHealthChecksAgreeOnStatus(t *testing.T) { simulate(t, testHealthChecksAgreeOnStatus) }

func testHealthChecksAgreeOnStatus(t *testing.T) {
	s := start(t, nil)
	s.node.status.Store(new(func(st node.Status) node.Status {
		st.Repair = errors.New("a segment is corrupt")
		return st
	}))
	s.expectFault(t, "needs repair")
	s.node.status.Store(new(func(st node.Status) node.Status {
		st.Members = slices.Clone(st.Members)
		st.Members[0].Learner, st.Members[0].Promoting = true, true
		return st
	}))
	s.expectFault(t, "does not vote yet")
}

func TestEndpointHealthOutlastsPause(t *testing.T) { simulate(t, testEndpointHealthOutlastsPause) }

func testEndpointHealthOutlastsPause(t *testing.T) {
	all := clusterOnHosts(t)
	time.AfterFunc(5*time.Second, all[1].stallWALSyncs(t))
	caller{t, all[0].conn}.mustCall("Put", `key: "k"`)
	time.Sleep(2 * time.Second)
	if err := all[1].endpointHealth(t); err != nil {
		t.Error(err)
	}
}

// TestHealthReadPrecedesAuth: etcdctl takes "permission denied" for a sign of health.
func TestHealthReadPrecedesAuth(t *testing.T) { simulate(t, testHealthReadPrecedesAuth) }

func testHealthReadPrecedesAuth(t *testing.T) {
	s := start(t, nil)
	c := caller{t, s.conn}
	c.mustCall("UserAdd", `name: "root" password: "secret"`)
	c.mustCall("UserGrantRole", `user: "root" role: "root"`)
	c.mustCall("AuthEnable", "")
	expectText(t, c.call("Range", `key: "health"`), "user name is empty")
	s.node.loseLeader()
	time.Sleep(time.Second)
	expectText(t, c.call("Range", `key: "health"`), "no leader")
	started := time.Now()
	c.call("Range", `key: "health"`, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	if took := time.Since(started); took >= time.Second {
		t.Errorf("a client that requires a leader has waited for %v", took)
	}
}

func TestRemovalBesideStalledVoter(t *testing.T) { simulate(t, testRemovalBesideStalledVoter) }

func testRemovalBesideStalledVoter(t *testing.T) {
	all := clusterOnHosts(t)
	c := caller{t, all[0].conn}
	time.Sleep(3 * time.Second)
	all[2].stallWALSyncs(t)
	c.mustCall("Put", `key: "k"`)
	time.Sleep(3 * time.Second)
	expectText(t, c.call("MemberRemove", fmt.Sprint("ID: ", all[1].config.ID)), "unhealthy cluster")
	c.mustCall("MemberRemove", fmt.Sprint("ID: ", all[2].config.ID))
	c.mustCall("Put", `key: "k"`)
}

func TestRemovalBesideUnnoticedStall(t *testing.T) { simulate(t, testRemovalBesideUnnoticedStall) }

func testRemovalBesideUnnoticedStall(t *testing.T) {
	all := clusterOnHosts(t)
	c := caller{t, all[0].conn}
	time.Sleep(3 * time.Second)
	resume := all[2].stallWALSyncs(t)
	expectText(t, c.call("MemberRemove", fmt.Sprint("ID: ", all[1].config.ID)), "timed out")
	c.mustCall("Put", `key: "k"`)
	resume()
	eventually(t, "the removal completes", func() bool { return len(all[0].Node.Status().Members) == 2 })
}
