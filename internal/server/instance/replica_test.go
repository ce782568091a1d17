package instance

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// joinReplica adds a learner through s, and starts it as a replica.
func (s *testServer) joinReplica(t *testing.T) *testServer {
	t.Helper()
	config := s.add(t, true)
	config.Replica = true
	joined := open(t, config)
	eventually(t, "the replica's label", func() bool { return s.listsReplica(config.ID) })
	return joined
}

func (s *testServer) listsReplica(id uint64) bool {
	isIt := func(m node.Member) bool { return uint64(m.ID) == id && etcdapi.IsReplica(m) }
	return slices.ContainsFunc(s.node.Status().Members, isIt)
}

// readiness returns the status and the body of /readyz.
func (s *testServer) readiness(t *testing.T) string {
	t.Helper()
	r, err := httpClient(t).Get("http://" + s.address() + "/readyz")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	body, _ := io.ReadAll(r.Body)
	return r.Status + " " + string(body)
}

func TestReplicaServesClients(t *testing.T) { simulate(t, testReplicaServesClients) }

func testReplicaServesClients(t *testing.T) {
	voter := startInitialMember(t, nil)
	s := voter.joinReplica(t)
	c := caller{t, s.conn}
	c.mustCall("LeaseGrant", `ID: 7 TTL: 600`)
	c.mustCall("Put", `key: "k" value: "v" lease: 7`)
	c.mustCall("Lock", `name: "l" lease: 7`)
	expectText(t, c.call("Range", `key: "k"`), `"v"`)
	expectText(t, c.call("MoveLeader", fmt.Sprint("targetID: ", s.config.ID)), "not leader")
	expectText(t, s.readiness(t), "200 OK")

	time.Sleep(10 * time.Second)
	if n := voter.voters(); n != 1 {
		t.Errorf("there are %d voters", n)
	}
	voter.Close()
	expectText(t, s.readiness(t), "503")
}

func TestReplicaRestartsWhileCutOff(t *testing.T) { simulate(t, testReplicaRestartsWhileCutOff) }

// It serves what it had at a clean stop. After any other, it cannot know what it has served.
func testReplicaRestartsWhileCutOff(t *testing.T) {
	const read = `key: "k" serializable: true`
	voter := startInitialMember(t, nil)
	config := voter.add(t, true)
	config.Replica = true
	s := open(t, config)
	eventually(t, "the replica's label", func() bool { return s.listsReplica(config.ID) })
	caller{t, s.conn}.mustCall("Put", `key: "k" value: "served"`)
	voter.Close()
	for range 2 {
		s.Close()
		s = open(t, config)
		expectText(t, caller{t, s.conn}.call("Range", read), `"served"`)
		expectText(t, caller{t, s.conn}.call("Range", `key: "k"`, "hasleader", "true"), "no leader")
		expectText(t, s.readiness(t), "503")
	}
	s.node.Close() // as if it had failed
	s.Close()
	s = open(t, config)
	if got := (caller{t, s.conn}).call("Range", read); strings.Contains(got, `"served"`) {
		t.Errorf("after a failure it serves %s", got)
	}
}

func TestReplicaOfAFullCluster(t *testing.T) { simulate(t, testReplicaOfAFullCluster) }

func testReplicaOfAFullCluster(t *testing.T) {
	const quota = 1 << 16
	voter := startInitialMember(t, func(c *Config) { c.QuotaBackendBytes = quota })
	config := voter.add(t, true)
	config.Replica, config.QuotaBackendBytes = true, quota
	s := open(t, config)
	<-s.Ready()
	c := caller{t, s.conn}
	c.call("Put", fmt.Sprintf(`key: "k" value: %q`, strings.Repeat("v", 2*quota)))
	eventually(t, "the voter's alarm", func() bool { return slices.Contains(s.Store.QuotaAlarms(), voter.config.ID) })
	time.Sleep(3 * time.Second)

	expectText(t, c.call("Put", `key: "k"`), "space exceeded")
	expectText(t, voter.readiness(t), "200 OK")
	expectText(t, s.readiness(t), "200 OK")
	if faults := s.Faults.Detect(s.node.Status()).All(); len(faults) > 0 {
		t.Errorf("Status and the health checks report %v", faults)
	}
}

func TestReplicasBesideALearner(t *testing.T) { simulate(t, testReplicasBesideALearner) }

func testReplicasBesideALearner(t *testing.T) {
	voter := startInitialMember(t, nil)
	down := voter.joinReplica(t)
	down.Close()
	learner := voter.join(t, true)
	expectText(t, caller{t, learner.conn}.call("Put", `key: "k"`), "not supported for learner")
	expectText(t, learner.readiness(t), "non_learner failed")

	c := caller{t, voter.conn}
	request := func() string { return fmt.Sprintf(`peerURLs: "http://%s" isLearner: true`, freeAddress(t)) }
	expectText(t, c.call("MemberAdd", request()), "too many learner")
	c.mustCall("MemberAdd", request(), etcdapi.MetadataReplica, "true")
	c.mustCall("MemberAdd", request(), etcdapi.MetadataReplaces, fmt.Sprintf("%x", down.config.ID))
	if n := voter.Membership.Roster().PlainLearners(); n != 1 {
		t.Errorf("there are %d plain learners", n)
	}
}

func TestReplicaSettingOnAVoter(t *testing.T) { simulate(t, testReplicaSettingOnAVoter) }

func testReplicaSettingOnAVoter(t *testing.T) {
	s := startInitialMember(t, func(c *Config) { c.Replica = true })
	time.Sleep(3 * time.Second)
	if m := s.node.Status().Members[0]; m.Learner || m.Data != "" {
		t.Errorf("the member is %+v", m)
	}
}
