package instance

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

type site []*testServer

// twoSites returns three voters, the leader first, and three replicas. All are at wanRoundTrip from each other.
func twoSites(t *testing.T) (main, standby site) {
	for _, m := range unusedWANCluster(t, 6) {
		main = append(main, m.testServer)
		// The server of a faultyNode does not follow its events.
		go m.Membership.CancelStuckSwitchovers(t.Context(), m.node.Node.(part.EventSource))
	}
	main, standby = main[:3], main[3:]
	expectText(t, main[0].setVoters(t, main), "header")
	return main, standby
}

func (s site) ids() string {
	var ids []string
	for _, m := range s {
		ids = append(ids, fmt.Sprintf("%x", m.config.ID))
	}
	return strings.Join(ids, ",")
}

func (s *testServer) setVoters(t *testing.T, voters site, md ...string) string {
	return caller{t, s.conn}.call("MemberUpdate", "", append(md, etcdapi.MetadataVoters, voters.ids())...)
}

func expectRoles(t *testing.T, voters, replicas site) {
	t.Helper()
	at := voters[0]
	st := at.node.Status()
	lacksRole := func(m *testServer) bool { return !at.listsReplica(m.config.ID) }
	if st.MembersPending != "" || at.voters() != len(voters) || slices.ContainsFunc(replicas, lacksRole) ||
		!slices.ContainsFunc(voters, (*testServer).isLeading) {
		t.Fatalf("want the voters %s, got the leader %x of %+v", voters.ids(), st.Leader, st.Members)
	}
}

// loadUntil has clients that require a leader use a member, and expects no failure, gap or long pause.
func (s *testServer) loadUntil(ctx context.Context, t *testing.T, clients *sync.WaitGroup) {
	ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	repeat := func(what string, pause time.Duration, call func() (got any, ok bool)) {
		clients.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(pause) {
				began := time.Now()
				if got, ok := call(); ctx.Err() == nil && (!ok || time.Since(began) > time.Second/2) {
					t.Errorf("%s at %s after %v: %v", what, s.config.Name, time.Since(began), got)
					return
				}
			}
		})
	}
	const pause = 40 * time.Millisecond
	holder, key := newHolder(t, s), []byte("k")
	lease := holder.grant(2)
	repeat("renewal", pause, func() (any, bool) { return "expired", holder.renew(lease)[0] > 0 })
	repeat("put", pause, func() (any, bool) {
		_, err := pb.NewKVClient(s.conn).Put(ctx, &pb.PutRequest{Key: key, Lease: lease})
		return err, err == nil
	})
	repeat("read", pause, func() (any, bool) {
		_, err := pb.NewKVClient(s.conn).Range(ctx, &pb.RangeRequest{Key: key})
		return err, err == nil
	})
	repeat("member list", pause, func() (any, bool) {
		r, err := pb.NewClusterClient(s.conn).MemberList(ctx, &pb.MemberListRequest{})
		return fmt.Sprint(len(r.GetMembers()), err), len(r.GetMembers()) == 6
	})
	probe := func() (any, bool) {
		got := s.readiness(t)
		return got, strings.HasPrefix(got, "200")
	}
	repeat("readyz", pause, probe)
	repeat("readyz between two leaders", pause/4, func() (any, bool) { // the other probe is waiting at that time
		if s.node.Status().Leader != 0 {
			return nil, true
		}
		return probe()
	})
	next := int64(2)
	watch, err := pb.NewWatchClient(s.conn).Watch(ctx)
	if err != nil {
		t.Fatal(err)
	}
	create := &pb.WatchCreateRequest{Key: key, StartRevision: next}
	watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	repeat("watch", 0, func() (any, bool) {
		r, err := watch.Recv()
		for _, e := range r.GetEvents() {
			if e.Kv.ModRevision != next {
				return e, false
			}
			next++
		}
		return err, err == nil && !r.Canceled
	})
}

func TestSwitchoverUnderLoad(t *testing.T) { simulate(t, testSwitchoverUnderLoad) }

func testSwitchoverUnderLoad(t *testing.T) {
	main, standby := twoSites(t)
	caller{t, main[0].conn}.mustCall("MemberUpdate", fmt.Sprint("ID: ", main[0].config.ID),
		etcdapi.MetadataPriority, "9")
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for _, m := range slices.Concat(main, standby) {
		m.loadUntil(ctx, t, &clients)
	}
	at := standby[0]
	for range 2 {
		expectText(t, at.setVoters(t, standby), "header")
		expectRoles(t, standby, main)
		version := at.node.Status().MembersVersion
		expectText(t, main[0].setVoters(t, standby), "header")
		time.Sleep(3 * time.Second)
		if at.node.Status().MembersVersion != version {
			t.Error("the members have changed again")
		}
		main, standby = standby, main
	}
	eventually(t, "the priority to count again", main[0].isLeading)
}

// startStuckSwitchover stalls a new voter between the checks and the change.
func startStuckSwitchover(t *testing.T, at *testServer, to site) (result <-chan string, resume func()) {
	stalled := make(chan func(), 1)
	at.node.change.Store(new(func(context.Context, node.Change) error {
		at.node.change.Store(nil)
		stalled <- to[2].stallWALSyncs(t)
		return nil
	}))
	result = caller{t, at.conn}.callAsync("MemberUpdate", "", etcdapi.MetadataVoters, to.ids())
	resume = <-stalled
	eventually(t, "the switchover to start", func() bool { return at.node.Status().MembersPending != "" })
	return result, resume
}

func TestStuckSwitchover(t *testing.T) {
	for name, test := range map[string]func(*testing.T, site, site){
		"its server stops": func(t *testing.T, main, standby site) {
			_, resume := startStuckSwitchover(t, standby[0], standby)
			defer resume()
			standby[0].node.Close()
			if main[0].node.Status().VotersBefore == nil {
				t.Error("no switchover is pending")
			}
			time.Sleep(4 * time.Second)
		},
		"the old voters are requested": func(t *testing.T, main, standby site) {
			result, resume := startStuckSwitchover(t, main[1], standby)
			defer resume()
			began := time.Now()
			expectText(t, main[2].setVoters(t, main), "header")
			expectText(t, <-result, "was canceled")
			if took := time.Since(began); took > time.Second {
				t.Errorf("the cancellation took %v", took)
			}
		},
		"another change arrives": func(t *testing.T, main, standby site) {
			result, resume := startStuckSwitchover(t, main[1], standby)
			defer resume()
			id := fmt.Sprint("ID: ", standby[0].config.ID)
			caller{t, main[2].conn}.mustCall("MemberUpdate", id, etcdapi.MetadataPriority, "3")
			expectText(t, <-result, "was canceled")
		},
		"the new voters stop in the joint configuration": func(t *testing.T, main, standby site) {
			result := caller{t, main[1].conn}.callAsync("MemberUpdate", "", etcdapi.MetadataVoters, standby.ids())
			eventually(t, "the joint configuration", func() bool { return main[0].listsReplica(main[0].config.ID) })
			for _, m := range standby {
				go m.node.Close()
			}
			expectText(t, <-result, "was canceled")
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				main, standby := twoSites(t)
				test(t, main, standby)
				time.Sleep(time.Second / 2)
				expectRoles(t, main, standby)
				caller{t, main[1].conn}.mustCall("Put", `key: "k"`)
			})
		})
	}
}

func TestSwitchoverRejected(t *testing.T) { simulate(t, testSwitchoverRejected) }

func testSwitchoverRejected(t *testing.T) {
	old := startInitialMember(t, nil)
	s, down, learner := old.joinReplica(t), old.joinReplica(t), old.join(t, true)
	down.Close()
	c, root, ann := s.withUsers(t)
	id, version := site{s}.ids(), old.node.Status().MembersVersion
	for _, test := range []struct{ request, voters, token, force, want string }{
		{"", id, ann, "true", "PermissionDenied"},
		{"", "", root, "true", "InvalidArgument"},
		{"", id + ",0" + id, root, "true", "InvalidArgument"},
		{"ID: 1", id, root, "true", "InvalidArgument"},
		{"", id + ",1", root, "true", "NotFound"},
		{"", site{old, s, down}.ids(), root, "true", "is unreachable"},
	} {
		expectText(t, c.call("MemberUpdate", test.request, etcdapi.MetadataVoters, test.voters, "token", test.token,
			etcdapi.MetadataForce, test.force), test.want)
	}
	if old.node.Status().MembersVersion != version {
		t.Error("the members have changed")
	}
	expectText(t, s.setVoters(t, site{s}, "token", root, etcdapi.MetadataForce, "true"), "header")
	expectRoles(t, site{s}, site{old, down})
	expectText(t, learner.readiness(t), "non_learner failed")

	c.mustCall("MemberAdd", fmt.Sprintf(`peerURLs: "http://%s"`, freeAddress(t)), "token", root)
	expectText(t, s.setVoters(t, site{old}, "token", root), "another membership change is pending")
}

func TestSwitchoverAtDegradedMember(t *testing.T) { simulate(t, testSwitchoverAtDegradedMember) }

func testSwitchoverAtDegradedMember(t *testing.T) {
	one := startInitialMember(t, nil)
	two, three, standby := one.join(t, false), one.join(t, false), one.joinReplica(t)
	time.Sleep(5 * time.Second)
	three.stallWALSyncs(t)
	caller{t, one.conn}.mustCall("Put", `key: "k"`)
	eventually(t, "forwarding", func() bool { return three.Routing.Route() != nil })
	expectText(t, three.setVoters(t, site{one, two, standby}), "header")
	expectRoles(t, site{one, two, standby}, site{three})
}

func TestFullReplicaRaisesNoAlarm(t *testing.T) { simulate(t, testFullReplicaRaisesNoAlarm) }

func testFullReplicaRaisesNoAlarm(t *testing.T) {
	voter := startInitialMember(t, nil)
	config := voter.add(t, true)
	config.Replica, config.QuotaBackendBytes = true, 1<<16
	s := open(t, config)
	<-s.Ready()
	put := fmt.Sprintf(`key: "k" value: %q`, strings.Repeat("v", 1<<17))
	caller{t, s.conn}.mustCall("Put", put)
	expectText(t, s.setVoters(t, site{s}), "--quota-backend-bytes")
	time.Sleep(3 * time.Second)
	caller{t, voter.conn}.mustCall("Put", put)
	expectText(t, s.readiness(t), "200 OK")

	// No voter measures what a small request rewrites.
	rewrite := `success: {request_put: {key: "k" ignore_value: true}}`
	caller{t, s.conn}.mustCall("Txn", rewrite)
	for i := range 20 {
		key := fmt.Sprintf(`key: "k%d"`, i)
		caller{t, voter.conn}.mustCall("Put", strings.Replace(put, `key: "k"`, key, 1))
		rewrite += fmt.Sprintf(` success: {request_put: {%s ignore_value: true}}`, key)
	}
	expectText(t, caller{t, s.conn}.call("Txn", rewrite), "space exceeded")
	caller{t, voter.conn}.mustCall("Put", put)
}
