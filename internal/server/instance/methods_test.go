package instance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/concurrencypb"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// validRequests are for the methods that reject an empty request whatever state the member is in.
var validRequests = map[string]proto.Message{
	"Range": &pb.RangeRequest{Key: []byte("a")}, "RangeStream": &pb.RangeRequest{Key: []byte("a")},
	"Put": &pb.PutRequest{Key: []byte("a")}, "DeleteRange": &pb.DeleteRangeRequest{Key: []byte("a")},
	"Txn": &pb.TxnRequest{Success: []*pb.RequestOp{
		{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("a")}}},
	}},
	"MemberList":   &pb.MemberListRequest{Linearizable: true},
	"MemberAdd":    &pb.MemberAddRequest{PeerURLs: []string{"http://a:1"}, IsLearner: true},
	"MemberUpdate": &pb.MemberUpdateRequest{PeerURLs: []string{"http://a:1"}},
	"UserAdd":      &pb.AuthUserAddRequest{Name: "a", Password: "p"},
	"RoleAdd":      &pb.AuthRoleAddRequest{Name: "a"},
	"RoleGrantPermission": &pb.AuthRoleGrantPermissionRequest{
		Name: "a", Perm: &authpb.Permission{Key: []byte("a")},
	},
	"Downgrade": &pb.DowngradeRequest{Version: etcdapi.DowngradeVersion},
	"Unlock":    &concurrencypb.UnlockRequest{Key: []byte("a")},
	"Proclaim":  &concurrencypb.ProclaimRequest{Leader: &concurrencypb.LeaderKey{Key: []byte("a"), Lease: 1}},
	"Resign":    &concurrencypb.ResignRequest{Leader: &concurrencypb.LeaderKey{Key: []byte("a"), Lease: 1}},
}

// loseQuorum is partition for a member with calls in flight, which read its timeout.
func (s *testServer) loseQuorum() {
	s.node.loseLeader()
	s.node.failRead(balsa.ErrNoLeader)
	s.node.failPropose(fmt.Errorf("%w: %w", balsa.ErrNotCommitted, balsa.ErrNoLeader))
}

// TestMethods: in each state a member rejects exactly the calls that rpcinfo.Methods specifies.
func TestMethods(t *testing.T) {
	t.Parallel()
	raise := func(alarm string) func(*testServer) {
		return func(s *testServer) {
			got := (caller{t, s.conn}).call("Alarm", "action: ACTIVATE alarm: "+alarm)
			if !strings.HasPrefix(got, "header") {
				t.Error(got)
			}
		}
	}
	// Space and Snapshot are needsByRequest, and need only local state.
	isLocal := func(m *rpcinfo.Method) bool {
		return m == rpcinfo.Methods["/balsa.usage.Usage/Space"] ||
			m == rpcinfo.Methods[pb.Maintenance_Snapshot_FullMethodName]
	}
	for state, test := range map[string]struct {
		enter       func(*testServer)
		wantsLeader bool
		rejection   string
		rejects     func(*rpcinfo.Method) bool
	}{
		"a learner": {
			enter: func(s *testServer) {
				f := func(st node.Status) node.Status {
					st.Members = []node.Member{{ID: st.ID, Learner: true}}
					return st
				}
				s.node.status.Store(&f)
			},
			rejection: "rpc not supported for learner",
			rejects:   func(m *rpcinfo.Method) bool { return m.ServedBy != rpcinfo.AnyMember },
		},
		"without the leader that the client wants": {
			enter: func(s *testServer) { s.node.loseLeader() }, wantsLeader: true,
			rejection: "no leader",
			rejects:   func(m *rpcinfo.Method) bool { return m.Needs != rpcinfo.NeedsNothing },
		},
		"cut off": {
			enter: (*testServer).loseQuorum, rejection: "(no|not) leader",
			rejects: func(m *rpcinfo.Method) bool { return m.Needs >= rpcinfo.NeedsQuorum && !isLocal(m) },
		},
		"just started, and cut off": {
			enter: func(s *testServer) {
				why := errors.New("just started")
				s.node.behind.Store(&why)
				s.loseQuorum()
			},
			rejection: "(no|not) leader",
			rejects:   func(m *rpcinfo.Method) bool { return m.Needs >= rpcinfo.NeedsCatchUp || m.Label == "watch" },
		},
		"NOSPACE": {
			enter: raise("NOSPACE"), rejection: "database space exceeded",
			rejects: func(m *rpcinfo.Method) bool { return m.Effect == rpcinfo.Grows },
		},
		"CORRUPT": {
			enter: raise("CORRUPT"), rejection: "corrupt cluster",
			rejects: func(m *rpcinfo.Method) bool { return m.Effect == rpcinfo.Grows || m.Effect == rpcinfo.Frees },
		},
	} {
		t.Run(state, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s := start(t, nil)
				test.enter(s)
				time.Sleep(2 * part.ViewAgeMax)
				rejection := regexp.MustCompile(test.rejection)
				for name, m := range rpcinfo.Methods {
					want := test.rejects(m)
					if got := s.firstError(t, name, test.wantsLeader, want); rejection.MatchString(got) != want {
						t.Errorf("%s: rejected %v, want %v: %q", name, !want, want, got)
					}
				}
			})
		})
	}
}

// firstError calls a method, and returns the error that it gets instead of a first response, if any.
func (s *testServer) firstError(t *testing.T, name string, wantsLeader, isRejected bool) string {
	return caller{t, s.conn}.firstError(name, wantsLeader, isRejected)
}

func (c caller) firstError(name string, wantsLeader, isRejected bool) string {
	t, wait := c.t, testTimeout
	if last := path.Base(name); !isRejected && (last == "Watch" || last == "Observe") {
		wait = 100 * time.Millisecond // the stream may send nothing
	}
	ctx := metadata.AppendToOutgoingContext(t.Context(), "hasleader", fmt.Sprint(wantsLeader))
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	stream, err := c.conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, name)
	if err != nil {
		t.Fatal(err)
	}
	request := validRequests[path.Base(name)]
	if request == nil {
		request = &emptypb.Empty{}
	}
	if err := stream.SendMsg(request); err != nil && !errors.Is(err, io.EOF) { // on EOF, RecvMsg returns the status
		t.Fatal(err)
	}
	stream.CloseSend()
	return status.Convert(stream.RecvMsg(&emptypb.Empty{})).Message()
}

// TestMethodsAreThere: the server implements every method in the table. The converse is checked at startup.
func TestMethodsAreThere(t *testing.T) { simulate(t, testMethodsAreThere) }

func testMethodsAreThere(t *testing.T) {
	s := start(t, nil)
	for name := range rpcinfo.Methods {
		if s.Metrics.Calls.Methods[name] == nil {
			t.Errorf("there is no method %s", name)
		}
	}
}
