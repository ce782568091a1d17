package instance

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// callsWithoutQuorum returns the methods that need a login, and that a member otherwise serves in any state.
func callsWithoutQuorum() (names []string) {
	for name, m := range rpcinfo.Methods {
		needsLogin := m.Permission != rpcinfo.Anyone && m.Permission != rpcinfo.PerOperation
		if needsLogin && (m.Needs == rpcinfo.NeedsNothing || m.Needs == rpcinfo.NeedsLocalView) {
			names = append(names, name)
		}
	}
	return names
}

func (s *testServer) expectAnonymousCalls(t *testing.T, areServed bool) {
	t.Helper()
	for _, name := range callsWithoutQuorum() {
		if got := s.firstError(t, name, false, true); (got == "") != areServed {
			t.Errorf("%s without a user at %s: %q", name, s.config.Name, got)
		}
	}
}

// expectNoAnonymousAccess calls every method that needs a login, and Balsa's own HTTP routes.
func (s *testServer) expectNoAnonymousAccess(t *testing.T) {
	t.Helper()
	for name, m := range rpcinfo.Methods {
		isWatch := name == "/etcdserverpb.Watch/Watch" // it rejects single watchers, and keeps the stream
		if m.Permission != rpcinfo.Anyone && !isWatch && s.firstError(t, name, false, true) == "" {
			t.Errorf("%s serves %s without a user", s.config.Name, name)
		}
	}
	client := httpClient(t)
	defer client.CloseIdleConnections()
	for path, body := range map[string]string{
		"balsa/diagnosis": "{}", "balsa/history": "{}", "balsa/members": "{}", "balsa/space": "{}",
		"cluster/member/list": "{}", "kv/range": `{"key":"YQ==","serializable":true}`,
	} {
		response, err := client.Post("http://"+s.address()+"/v3/"+path, "application/json", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode == http.StatusOK || response.StatusCode == http.StatusNotFound {
			t.Errorf("/v3/%s without a user at %s: %s", path, s.config.Name, response.Status)
		}
	}
}

// restartAlone returns a voter and a replica that have restarted without a quorum, and have applied nothing.
func restartAlone(t *testing.T, before func(*testServer)) (voter, replica *testServer) {
	first := startInitialMember(t, losesStore)
	configs := []Config{first.add(t, false), {}}
	losesStore(&configs[0])
	voter = open(t, configs[0])
	<-voter.Ready()
	eventually(t, "the promotion", func() bool { return first.voters() == 2 })
	configs[1] = first.add(t, true)
	configs[1].Replica = true
	losesStore(&configs[1])
	replica = open(t, configs[1])
	<-replica.Ready()
	before(replica)
	for _, s := range []*testServer{first, voter, replica} {
		s.Close()
	}
	return open(t, configs[0]), open(t, configs[1])
}

func TestLoginAfterARestartWithoutLeader(t *testing.T) {
	simulate(t, testLoginAfterARestartWithoutLeader)
}

func testLoginAfterARestartWithoutLeader(t *testing.T) {
	voter, replica := restartAlone(t, func(s *testServer) { s.withUsers(t) })
	if replica.Store.Auth().Enabled() {
		t.Fatal("the member already knows that authentication is on, so the test proves nothing")
	}
	voter.expectNoAnonymousAccess(t)
	voter.Close()
	replica.expectNoAnonymousAccess(t)
}

func TestDiagnosisAfterARestartWithoutLeader(t *testing.T) {
	simulate(t, testDiagnosisAfterARestartWithoutLeader)
}

func testDiagnosisAfterARestartWithoutLeader(t *testing.T) {
	voter, replica := restartAlone(t, func(*testServer) {})
	voter.expectAnonymousCalls(t, true)
	replica.expectAnonymousCalls(t, true)
	for _, m := range replica.Reports.ReportedMembers(replica.node.Status()) {
		if m.Name == "" {
			t.Errorf("member %s has no name", m.ID)
		}
	}
}

// TestLoginAtAReplicaWithServedState: after a clean stop, a replica serves its store without a leader. That must not
// open the methods for root, if a peer shows that authentication has been enabled since.
func TestLoginAtAReplicaWithServedState(t *testing.T) {
	simulate(t, testLoginAtAReplicaWithServedState)
}

func testLoginAtAReplicaWithServedState(t *testing.T) {
	first := startInitialMember(t, nil)
	voter := first.join(t, false)
	eventually(t, "the promotion", func() bool { return first.voters() == 2 })
	config := first.add(t, true)
	config.Replica = true
	replica := open(t, config)
	<-replica.Ready()
	replica.Close()
	voter.withUsers(t)
	first.Close()
	eventually(t, "the loss of the leader", func() bool { return !voter.View.HasLeader() })

	replica = open(t, config)
	if !replica.Reads.HasServedState {
		t.Fatal("the replica waits for a leader anyway, so the test proves nothing")
	}
	replica.expectAnonymousCalls(t, false)
	for name, m := range rpcinfo.Methods {
		if m.Permission == rpcinfo.Admin && replica.firstError(t, name, false, true) == "" {
			t.Errorf("the replica serves %s without a user", name)
		}
	}
}

// TestLoginWhileCopying: only its peers can tell a new member that authentication is on.
func TestLoginWhileCopying(t *testing.T) { simulate(t, testLoginWhileCopying) }

func testLoginWhileCopying(t *testing.T) {
	voter := startInitialMember(t, nil)
	config := voter.add(t, true)
	config.Replica = true
	store := &staleAuthStore{}
	store.late.Store(true)
	s := openOver(t, config, func(st part.Store) part.Store {
		store.Store = st
		return store
	})
	<-s.Ready()
	copying := errors.New("balsa: this member is catching up")
	s.node.behind.Store(&copying)
	s.node.failRead(copying)
	s.expectAnonymousCalls(t, true)

	voter.withUsers(t)
	s.expectAnonymousCalls(t, false)
	voter.Close()
	s.expectAnonymousCalls(t, false)
}
