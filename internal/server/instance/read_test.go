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
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// pairOf returns the configurations of a cluster of two.
func pairOf(t *testing.T) [2]Config { return [2]Config(initialMembersOf(t, 2)) }

// initialClusterToken is the token of the clusters of initialMembersOf.
const initialClusterToken = "founders"

// initialMembersOf returns the configurations of members m0, m1, ... that bootstrap a cluster.
func initialMembersOf(t *testing.T, n int) (all []Config) {
	var members []settings.Member
	var ids []uint64
	for i := range n {
		urls := []string{"http://" + freeAddress(t)}
		members = append(members, settings.Member{
			ID: etcdapi.MemberID(urls, initialClusterToken), Name: fmt.Sprint("m", i), PeerURLs: urls,
		})
		ids = append(ids, members[i].ID)
	}
	for _, m := range members {
		c := testConfig(t)
		c.Name, c.ID, c.Members, c.ClusterID = m.Name, m.ID, members, etcdapi.ClusterID(slices.Clone(ids))
		c.ListenPeer, c.AdvertiseClientURLs = "", nil
		c.ElectionTimeout, c.HeartbeatInterval = joinedElectionTimeout, 20*time.Millisecond
		all = append(all, c)
	}
	return all
}

// localReads are reads that the server may serve from its own state.
func localReads(s *testServer) map[string]func(context.Context) error {
	kv, cluster := pb.NewKVClient(s.conn), pb.NewClusterClient(s.conn)
	local := &pb.RangeRequest{Key: []byte("a"), Serializable: true}
	return map[string]func(context.Context) error{
		"Range": func(ctx context.Context) error { _, err := kv.Range(ctx, local); return err },
		"Txn": func(ctx context.Context) error {
			_, err := kv.Txn(ctx,
				&pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: local}}}})
			return err
		},
		"MemberList": func(ctx context.Context) error {
			_, err := cluster.MemberList(ctx, &pb.MemberListRequest{})
			return err
		},
	}
}

// TestNothingOlderAfterAStart: the state on a member's disk is older than what the member has served. When it starts
// alone, it serves nothing from that state, and reports the reason. Once the other member has started, it serves
// everything.
func TestNothingOlderAfterAStart(t *testing.T) { simulate(t, testNothingOlderAfterAStart) }

func testNothingOlderAfterAStart(t *testing.T) {
	configs := pairOf(t)
	var pair [2]*testServer
	for i, c := range configs {
		pair[i] = open(t, c)
	}
	for _, s := range pair {
		<-s.Ready()
		if got := (caller{t, s.conn}).call("Put", `key: "a" value: "1"`); !strings.HasPrefix(got, "header") {
			t.Fatal(got)
		}
	}
	for _, s := range pair {
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}

	const why = "balsa: no leader: this member has not learned the commit index since its start, and " +
		"could serve stale reads"
	s := open(t, configs[0])
	short, cancel := context.WithTimeout(t.Context(), reads.StatusWait/20)
	defer cancel()
	got, err := pb.NewMaintenanceClient(s.conn).Status(short, &pb.StatusRequest{})
	if status.Code(err) != codes.DeadlineExceeded {
		t.Errorf("Status, at once: %v, %v", got, err)
	}
	requests := localReads(s)
	var all sync.WaitGroup
	for name, read := range requests {
		for _, test := range []struct {
			time time.Duration
			want codes.Code
		}{
			{reads.LastWait - time.Millisecond, codes.FailedPrecondition}, // makes clients report the error
			{reads.LastWait * 3 / 2, codes.Unavailable},                   // makes them try another member
		} {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), test.time)
				defer cancel()
				if got := status.Convert(read(ctx)); got.Code() != test.want || got.Message() != why {
					t.Errorf("%s within %v: %v: %s", name, test.time, got.Code(), got.Message())
				}
			})
		}
	}
	all.Wait()
	if got := (caller{t, s.conn}).call("Status", ``); !strings.Contains(got, why) {
		t.Errorf("Status: %s", got)
	}
	for path, want := range map[string]int{"/health?serializable=true": 200, "/livez": 200, "/readyz": 503} {
		code, body := httpGet(t, s, path)
		if code != want || want != 200 && !strings.Contains(body, "[-]serializable_read failed: "+why) {
			t.Errorf("%s: %d %s", path, code, body)
		}
	}

	for name, read := range requests {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
			defer cancel()
			err := read(ctx)
			for status.Code(err) == codes.Unavailable {
				err = read(ctx)
			}
			if err != nil {
				t.Errorf("%s, which waited for the other member to start: %v", name, err)
			}
		})
	}
	open(t, configs[1])
	<-s.Ready()
	all.Wait()
	if got := (caller{t, s.conn}).call("Range", `key: "a" serializable: true`); !strings.Contains(got, `value:"1"`) {
		t.Errorf("in the end: %s", got)
	}
	if got := (caller{t, s.conn}).call("Status", ``); strings.Contains(got, "errors") {
		t.Errorf("Status, in the end: %s", got)
	}
}

// TestNothingOldFromANewMember: a new member's first read includes everything written before it joined.
func TestNothingOldFromANewMember(t *testing.T) { simulate(t, testNothingOldFromANewMember) }

func testNothingOldFromANewMember(t *testing.T) {
	one := startInitialMember(t, nil)
	for i := range 100 {
		(caller{t, one.conn}).call("Put", fmt.Sprintf(`key: "a" value: "%d"`, i))
	}
	joined := caller{t, open(t, one.add(t, true)).conn}
	got := joined.call("Range", `key: "a" serializable: true`)
	if !strings.Contains(got, `value:"99"`) {
		t.Errorf("the first response: %s", got)
	}
}
