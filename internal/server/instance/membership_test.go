package instance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// joinedElectionTimeout is the election timeout in clusters of several members. It is long, so that those on the real
// clock do not lose their leader because the host is busy.
const joinedElectionTimeout = 500 * time.Millisecond

// startInitialMember starts a member that others can join.
func startInitialMember(t *testing.T, change func(*Config)) *testServer {
	return start(t, func(c *Config) {
		c.ListenPeer = freeAddress(t)
		c.Members = []settings.Member{{ID: c.ID, Name: c.Name, PeerURLs: []string{"http://" + c.ListenPeer}}}
		c.AdvertiseClientURLs = nil
		c.ElectionTimeout, c.HeartbeatInterval = joinedElectionTimeout, 20*time.Millisecond
		if change != nil {
			change(c)
		}
	})
}

// add adds a server through s and does not start it.
func (s *testServer) add(t *testing.T, learner bool) Config {
	t.Helper()
	c := testConfig(t)
	c.ListenPeer = freeAddress(t)
	r, err := pb.NewClusterClient(s.conn).MemberAdd(t.Context(),
		&pb.MemberAddRequest{PeerURLs: []string{"http://" + c.ListenPeer}, IsLearner: learner})
	if err != nil {
		t.Fatal(err)
	}
	c.MaxLearners = s.config.MaxLearners
	c.ElectionTimeout, c.HeartbeatInterval = s.config.ElectionTimeout, s.config.HeartbeatInterval
	c.Name, c.ID, c.Members, c.ClusterID, c.Join, c.AdvertiseClientURLs = fmt.Sprintf("j%d",
		len(r.Members)), r.Member.ID, nil, 0, r.Header.ClusterId, nil
	return c
}

// join adds a server through s and starts it.
func (s *testServer) join(t *testing.T, learner bool) *testServer {
	t.Helper()
	joined := open(t, s.add(t, learner))
	<-joined.Ready()
	return joined
}

// eventually polls until done returns true.
func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(testTimeout); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("waited %v for %s", testTimeout, what)
		}
	}
}

// voters returns the number of voters, as s knows them.
func (s *testServer) voters() (n int) {
	for _, m := range s.node.Status().Members {
		if !m.Learner && !m.Leaving {
			n++
		}
	}
	return n
}

func (s *testServer) isLeading() bool {
	st := s.node.Status()
	return st.Leader == st.ID
}

// TestMembersComeAndGo: a cluster grows from one member to three and shrinks again. Each call is made at a follower.
func TestMembersComeAndGo(t *testing.T) { simulate(t, testMembersComeAndGo) }

func testMembersComeAndGo(t *testing.T) {
	one := startInitialMember(t, nil)
	c := caller{t, one.conn}
	c.call("Put", `key: "a" value: "1"`)
	two := one.join(t, false)
	eventually(t, "the second to be a voter", func() bool { return one.voters() == 2 })
	three := two.join(t, true)
	got := (caller{t, three.conn}).call("Range", `key: "a" serializable: true`)
	if !strings.Contains(got, `value:"1"`) {
		t.Errorf("the learner reads %s", got)
	}
	promote := fmt.Sprintf("ID: %d", three.config.ID)
	eventually(t, "the learner to be promoted", func() bool {
		got := (caller{t, two.conn}).call("MemberPromote", promote)
		if !strings.HasPrefix(got, "header") && got != "FailedPrecondition: etcdserver: can only promote a learner "+
			"member which is in sync with leader" {
			t.Fatal(got)
		}
		return strings.HasPrefix(got, "header")
	})
	got = (caller{t, two.conn}).call("MemberPromote", promote)
	if got != "FailedPrecondition: etcdserver: can only promote a learner member" {
		t.Errorf("promoted twice: %s", got)
	}

	// The leader is removed, by a call at another member.
	servers := []*testServer{one, two, three}
	leader := -1
	eventually(t, "a leader", func() bool {
		leader = slices.IndexFunc(servers, (*testServer).isLeading)
		return leader >= 0
	})
	gone := servers[leader]
	rest := slices.Delete(slices.Clone(servers), leader, leader+1)
	got = (caller{t, rest[0].conn}).call("MemberRemove", fmt.Sprintf("ID: %d", gone.config.ID))
	if !strings.HasPrefix(got, "header") || strings.Count(got, "members:") != 2 {
		t.Errorf("the leader is removed: %s", got)
	}
	if known := rest[0].Store.Members(); len(known) != 2 {
		t.Errorf("the removed member's attributes were not deleted: %v", known)
	}
	select {
	case <-gone.Done():
		if err := gone.Err(); !errors.Is(err, balsa.ErrRemoved) {
			t.Errorf("the removed member stopped: %v", err)
		}
	case <-time.After(testTimeout):
		t.Error("the removed member is still running")
	}

	// A member can remove itself. The last member stays.
	got = (caller{t, rest[0].conn}).call("MemberRemove", fmt.Sprintf("ID: %d", rest[0].config.ID))
	if !strings.HasPrefix(got, "header") {
		t.Errorf("a member removes itself: %s", got)
	}
	eventually(t, "the last member to know that it is alone", func() bool { return rest[1].voters() == 1 })
	c = caller{t, rest[1].conn}
	if got := c.call("Range", `key: "a"`); !strings.Contains(got, `value:"1"`) {
		t.Errorf("the last member reads %s", got)
	}
	got = c.call("MemberRemove", fmt.Sprintf("ID: %d", rest[1].config.ID))
	if got != "FailedPrecondition: etcdserver: re-configuration failed due to not enough started members" {
		t.Errorf("the last member is removed: %s", got)
	}
}

// TestLearner: a learner serves serializable ranges and its status.
func TestLearner(t *testing.T) { simulate(t, testLearner) }

func testLearner(t *testing.T) {
	one := startInitialMember(t, nil)
	learner := one.join(t, true)
	time.Sleep(2 * part.ViewAgeMax)
	c := caller{t, learner.conn}
	const rejected = "FailedPrecondition: etcdserver: rpc not supported for learner"
	for _, call := range []struct{ method, request string }{
		{"Range", `key: "a"`}, {"Range", ``}, {"Put", `key: "a"`}, {"Put", ``}, {"DeleteRange",
			`key: "a"`}, {"Txn", ``}, {"Compact", `revision: 1`},
		{"Txn", `success: {request_range: {key: "a" serializable: true}}`},
		{"MemberList", ``}, {"MemberAdd", ``}, {"MemberRemove", ``}, {"MemberUpdate", ``}, {"MemberPromote",
			``}, {"MoveLeader", ``}, {"Alarm", ``},
	} {
		if got := c.call(call.method, call.request); got != rejected {
			t.Errorf("%s %s: %s", call.method, call.request, got)
		}
	}
	if got := c.call("Range", `key: "a" serializable: true`); !strings.HasPrefix(got, "header") {
		t.Errorf("serializable: %s", got)
	}
	if got := c.call("Status", ``); !strings.Contains(got, "isLearner:true") {
		t.Errorf("status: %s", got)
	}
	code, body := httpGet(t, learner, "/readyz")
	if code != 503 || !strings.Contains(body, "[-]non_learner failed: not supported for learner\n") {
		t.Errorf("readyz: %d %s", code, body)
	}
	if code, body := httpGet(t, learner, "/readyz?exclude=non_learner"); code != 200 || body != "ok\n" {
		t.Errorf("readyz without that: %d %s", code, body)
	}
	if _, body := httpGet(t, learner, "/metrics"); !strings.Contains(body, "etcd_server_is_learner 1\n") {
		t.Error("the metrics do not say that it is a learner")
	}
}

// TestConcurrentAdds: concurrent changes that lose the race are recomputed, and none undoes another.
func TestConcurrentAdds(t *testing.T) { simulate(t, testConcurrentAdds) }

func testConcurrentAdds(t *testing.T) {
	const adds = 8
	one := startInitialMember(t, func(c *Config) { c.MaxLearners = adds })
	two := one.join(t, false)
	var all sync.WaitGroup
	var failed atomic.Pointer[string]
	for i := range adds {
		all.Go(func() {
			at := []*testServer{one, two}[i%2]
			got := (caller{t, at.conn}).call("MemberAdd", fmt.Sprintf(`peerURLs: "http://m%d:1" isLearner: true`, i))
			if !strings.HasPrefix(got, "header") {
				failed.Store(&got)
			}
		})
	}
	all.Wait()
	if f := failed.Load(); f != nil {
		t.Error(*f)
	}
	if r := one.Membership.Roster(); r.PlainLearners() != adds || len(r.Members) != adds+2 {
		t.Errorf("%d learners of %d members", r.PlainLearners(), len(r.Members))
	}
	eventually(t, "the second to be a voter", func() bool { return one.voters() == 2 })
}

// TestChangeErrors compares the library's error for a change with what the client sees.
func TestChangeErrors(t *testing.T) { simulate(t, testChangeErrors) }

func testChangeErrors(t *testing.T) {
	s := start(t, nil)
	c := caller{t, s.conn}
	rejected := func(reason balsa.ChangeReason) error { return &balsa.ChangeError{Reason: reason, Detail: "so it is"} }
	for i, test := range []struct {
		errs []error
		want string
	}{
		{[]error{rejected(balsa.ChangeStale), rejected(balsa.ChangeStale)}, "header"},
		{[]error{balsa.ErrSuperseded}, "header"},
		{[]error{rejected(balsa.ChangeUnreachable)}, "Unavailable: etcdserver: unhealthy cluster"},
		{[]error{rejected(balsa.ChangeNotReady)},
			"FailedPrecondition: etcdserver: can only promote a learner member which is in sync with leader"},
		{[]error{rejected(balsa.ChangeInvalid)}, "FailedPrecondition: balsa: so it is"},
		{[]error{fmt.Errorf("%w: who knows", balsa.ErrUnknownOutcome)}, "Unavailable: etcdserver: request timed out"},
		{[]error{fmt.Errorf("it waits: %w", context.DeadlineExceeded)}, "Unavailable: etcdserver: request timed out"},
		{[]error{balsa.ErrOverloaded}, "ResourceExhausted: etcdserver: too many requests"},
		{[]error{balsa.ErrFailed}, "Unavailable: etcdserver: server stopped"},
	} {
		errs := test.errs
		f := func(context.Context, node.Change) error {
			if len(errs) == 0 {
				return nil
			}
			err := errs[0]
			errs = errs[1:]
			return err
		}
		s.node.change.Store(&f)
		got := c.call("MemberAdd", fmt.Sprintf(`peerURLs: "http://m%d:1"`, i))
		if !strings.HasPrefix(got, test.want) {
			t.Errorf("%v: %s", test.errs, got)
		}
		s.node.change.Store(nil)
		for _, m := range s.Membership.Roster().Members { // free a slot for the next
			if m.ID != s.config.ID {
				c.call("MemberRemove", fmt.Sprintf("ID: %d", m.ID))
			}
		}
	}
}

// TestChangeDoneAlready: a change was made, although its call was rejected as stale. It is not made twice.
func TestChangeDoneAlready(t *testing.T) { simulate(t, testChangeDoneAlready) }

func testChangeDoneAlready(t *testing.T) {
	s := start(t, nil)
	c := caller{t, s.conn}
	stale := func(ctx context.Context, change node.Change) error {
		if err := s.node.Node.ChangeMembers(ctx, change); err != nil {
			return err
		}
		return &balsa.ChangeError{Reason: balsa.ChangeStale}
	}
	s.node.change.Store(&stale)
	got := c.call("MemberAdd", `peerURLs: "http://a:1" isLearner: true`)
	if !strings.HasPrefix(got, "header") || strings.Count(got, "members:") != 2 {
		t.Fatalf("added: %s", got)
	}
	id := s.Membership.Roster().Members[0].ID
	if id == s.config.ID {
		id = s.Membership.Roster().Members[1].ID
	}
	got = c.call("MemberRemove", fmt.Sprintf("ID: %d", id))
	if !strings.HasPrefix(got, "header") || strings.Count(got, "members:") != 1 {
		t.Errorf("removed: %s", got)
	}
}

// TestNothingWaitsForAnUnstartedMember: a promotion and a removal do not wait for a voter that was added and never
// started. That voter still becomes one when it starts.
func TestNothingWaitsForAnUnstartedMember(t *testing.T) {
	simulate(t, testNothingWaitsForAnUnstartedMember)
}

func testNothingWaitsForAnUnstartedMember(t *testing.T) {
	one := startInitialMember(t, func(c *Config) { c.MaxLearners = 2 })
	two := one.join(t, false)
	eventually(t, "the second to be a voter", func() bool { return one.voters() == 2 })
	learner := one.join(t, true)
	late := one.add(t, false)
	c := caller{t, two.conn}
	eventually(t, "the learner to be promoted", func() bool {
		return strings.HasPrefix(c.call("MemberPromote", fmt.Sprintf("ID: %d", learner.config.ID)), "header")
	})
	if got := c.call("MemberRemove", fmt.Sprintf("ID: %d", two.config.ID)); !strings.HasPrefix(got, "header") {
		t.Errorf("removed: %s", got)
	}
	eventually(t, "two voters", func() bool { return one.voters() == 2 }) // another one was asked
	for _, m := range one.node.Status().Members {
		if m.Promoting != (uint64(m.ID) == late.ID) {
			t.Errorf("%+v; only %x is to become a voter", m, late.ID)
		}
	}
	started := open(t, late)
	<-started.Ready()
	eventually(t, "the late one to be a voter", func() bool { return one.voters() == 3 })
}

func TestMoveLeader(t *testing.T) { simulate(t, testMoveLeader) }

func testMoveLeader(t *testing.T) {
	one := startInitialMember(t, nil)
	two := one.join(t, false)
	eventually(t, "the second to be a voter", func() bool { return one.voters() == 2 })
	got := (caller{t, two.conn}).call("MoveLeader", fmt.Sprintf("targetID: %d", two.config.ID))
	if got != "FailedPrecondition: etcdserver: not leader" {
		t.Errorf("at a follower: %s", got)
	}
	c := caller{t, one.conn}
	for _, test := range []struct {
		err  error
		want string
	}{
		{errors.New("it did not take over"),
			"Aborted: etcdserver: request timed out, leader transfer took too long: it did not take over"},
		{balsa.ErrClosed, "Unavailable: etcdserver: server stopped"},
		{nil, "Aborted: balsa: member 8e9e05c52164694d became leader instead of the requested one"},
	} {
		f := func(balsa.NodeID) error { return test.err }
		one.node.lead.Store(&f)
		if got := c.call("MoveLeader", fmt.Sprintf("targetID: %d", two.config.ID)); got != test.want {
			t.Errorf("%v: %s", test.err, got)
		}
	}
	one.node.lead.Store(nil)
	if got := c.call("MoveLeader", fmt.Sprintf("targetID: %d", two.config.ID)); got != "" {
		t.Errorf("MoveLeader: %s", got)
	}
	eventually(t, "the second to be the leader", two.isLeading)
}

// TestPeerURLsOfFirstMembers: a member that joins knows all URLs of the cluster's first members.
func TestPeerURLsOfFirstMembers(t *testing.T) { simulate(t, testPeerURLsOfFirstMembers) }

func testPeerURLsOfFirstMembers(t *testing.T) {
	one := startInitialMember(t,
		func(c *Config) { c.Members[0].PeerURLs = append(c.Members[0].PeerURLs, "http://elsewhere:1") })
	two := one.join(t, true)
	if m := two.Membership.Roster().Find(one.config.ID); len(m.PeerURLs) != 2 || m.PeerURLs[1] != "http://elsewhere:1" {
		t.Errorf("it knows %v", m)
	}
	// Here the address changes without its record. The learner can no longer reach the member at it, which does
	// not matter.
	if err := one.node.ChangeMembers(t.Context(),
		node.Change{
			Members: one.Membership.Roster().With(one.config.ID, func(m *node.Member) { m.Address = "moved:1" }),
			Begin:   true}); err != nil {
		t.Fatal(err)
	}
	if m := one.Membership.Roster().Find(one.config.ID); !slices.Equal(m.PeerURLs, []string{"http://moved:1"}) {
		t.Errorf("after the move, the member's peer URLs are %v", m.PeerURLs)
	}
}

// TestDeleteRemoved: a removed member's attributes are deleted at the latest when another member starts.
func TestDeleteRemoved(t *testing.T) { simulate(t, testDeleteRemoved) }

func testDeleteRemoved(t *testing.T) {
	s := start(t, nil)
	for _, c := range []kv.Command{{Publish: &kv.MemberAttributes{ID: 7, Name: "gone"}},
		{PeerURLs: &kv.MemberPeerURLs{ID: 8, URLs: []string{"http://a:1"}}}} {
		if _, err := s.node.Propose(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Membership.PublishOnce(t.Context(),
		&kv.MemberAttributes{ID: s.config.ID, Name: s.config.Name,
			ClientURLs: s.config.AdvertiseClientURLs}); err != nil {
		t.Fatal(err)
	}
	if got := s.Store.Members(); len(got) != 1 || got[0].ID != s.config.ID {
		t.Errorf("%v is known", got)
	}
}

func TestConfigOfAJoiner(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		change func(*Config)
		want   string
	}{
		{func(c *Config) {}, ""},
		{func(c *Config) { c.Members = []settings.Member{{ID: c.ID}} }, "exclude each other"},
		{func(c *Config) { c.ID = 0 }, "Identity.ID is zero"},
		{func(c *Config) { c.ListenPeer = "" }, "Settings.ListenPeer is empty"},
		{func(c *Config) { c.Join, c.Members = 0, []settings.Member{{ID: c.ID, PeerURLs: []string{"nowhere"}}} },
			"the first must be http://HOST:PORT"},
		{func(c *Config) { c.PeerURLs = []string{"https://a:1"} }, "https://a:1 requires TLS, but this member has no"},
	} {
		c := testConfig(t)
		c.Members, c.ClusterID, c.Join = nil, 0, 9
		test.change(&c)
		if err := c.check(); test.want == "" && err != nil || test.want != "" &&
			(err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%v, want %q", err, test.want)
		}
	}
}
