package levels

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestSurveyAdmitsLevel: which surveys admit a level, in a new cluster and in one whose members have published.
func TestSurveyAdmitsLevel(t *testing.T) {
	started := node.Member{ID: 2, Incarnation: 1}
	yes := support{Member: started, level: kv.LevelMax}
	old := support{Member: started, level: kv.LevelMax - 1}
	down := support{Member: started, err: context.DeadlineExceeded}
	unstarted := support{Member: node.Member{ID: 3}, err: context.DeadlineExceeded}
	onlyPublished := support{Member: node.Member{ID: 4}, err: context.DeadlineExceeded}
	learner := support{Member: node.Member{ID: 5, Learner: true}, level: kv.LevelMax}
	const ok, no, later = codes.OK, codes.FailedPrecondition, codes.Unavailable
	for name, test := range map[string]struct {
		members         survey
		isNew, upgraded codes.Code
	}{
		"all":                  {survey{yes, yes, yes}, ok, ok},
		"an older release":     {survey{yes, yes, old}, no, no},
		"one is down":          {survey{yes, yes, down}, ok, no},
		"one has published":    {survey{yes, yes, onlyPublished}, ok, no},
		"one never started":    {survey{yes, yes, unstarted}, ok, ok},
		"half are down":        {survey{yes, yes, down, down}, later, no},
		"learners do not vote": {survey{yes, learner, learner, unstarted}, later, later},
	} {
		for want, published := range map[*codes.Code][]kv.MemberAttributes{
			&test.isNew: {{ID: 4, PeerURLs: []string{"only added"}}}, &test.upgraded: {{ID: 4, Name: "m"}},
		} {
			n := &oldPeer{published: published}
			gate := New(nodetest.Given{Node: n, Store: n}.Base())
			if err := gate.checkSurvey(test.members, kv.LevelMax); status.Code(err) != *want {
				t.Errorf("%s, after %v: %v, want %v", name, published, err, *want)
			}
		}
	}
}

// oldPeer is a node with an empty store and another member that reports a level.
type oldPeer struct {
	part.Node
	part.Store
	published []kv.MemberAttributes
	dialled   atomic.Int64
	listener  *bufconn.Listener
}

func (o *oldPeer) Read(context.Context, balsa.ReadConsistency) (balsa.Index, error) { return 1, nil }
func (o *oldPeer) Level() int                                                       { return 1 }
func (o *oldPeer) Members() []kv.MemberAttributes                                   { return o.published }
func (o *oldPeer) Status() node.Status {
	return node.Status{ID: 1, Members: []node.Member{{ID: 1, Incarnation: 1}, {ID: 2, Incarnation: 1}}}
}

func (*oldPeer) RTT(balsa.NodeID) rtt.Estimate { return 0 }

func (o *oldPeer) Dial(ctx context.Context, _ balsa.NodeID) (net.Conn, error) {
	o.dialled.Add(1)
	return o.listener.DialContext(ctx)
}

// gateBeside returns a gate whose peer reports this level.
func gateBeside(t *testing.T, level uint32) (*Gate, *oldPeer) {
	n := &oldPeer{listener: bufconn.Listen(1 << 16)}
	understood := func(context.Context, *emptypb.Empty) (*wrapperspb.UInt32Value, error) {
		return wrapperspb.UInt32(level), nil
	}
	const name = "balsa.Levels"
	s := grpc.NewServer()
	methods := []grpc.MethodDesc{etcdapi.UnaryMethod(name, "Understood", understood)}
	s.RegisterService(&grpc.ServiceDesc{ServiceName: name, Methods: methods}, nil)
	go s.Serve(n.listener)
	t.Cleanup(s.Stop)
	return New(nodetest.Given{
		Settings: &settings.Settings{Timeout: testTimeout}, Node: n, Store: n,
	}.Base()), n
}

// TestRejectionIsRemembered: however many clients use a new feature, the members are surveyed once, and again only
// after a while. Each client's error names the level of its own command.
func TestRejectionIsRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, n := gateBeside(t, 1)
		for round := range int64(3) {
			var clients sync.WaitGroup
			for i := range 100 {
				clients.Go(func() {
					command := []kv.Command{{LeaseGrant: &kv.LeaseGrantRequest{}}, {Auth: &auth.Change{}}}[i%2]
					_, err := m.Check(t.Context(), command)
					want := "balsa: " + []string{"leases and alarms", "users and roles"}[i%2] +
						" are unavailable until every member supports them: upgrade member 2"
					if status.Convert(err).Message() != want {
						t.Errorf("%v, want %q", err, want)
					}
				})
			}
			clients.Wait()
			if got := n.dialled.Load(); got != round+1 {
				t.Errorf("round %d: %d connections", round, got)
			}
			time.Sleep(rejectionAge)
		}
	})
}

// inUse is a store that has had a lease.
type inUse struct{ part.Store }

func (inUse) Level() int { return 2 }

// TestKnownCommandsNeedNoSurvey: commands of level 1, or whose level is already in use, are proposed without a
// survey. There is no member to survey here.
func TestKnownCommandsNeedNoSurvey(t *testing.T) {
	for command, m := range map[*kv.Command]*Gate{
		{Put: &kv.PutRequest{}}:                 {},
		{LeaseGrant: &kv.LeaseGrantRequest{}}:   {Base: nodetest.Given{Store: inUse{}}.Base()},
		{KeepLeases: &kv.KeepLeasesRequest{}}:   {Base: nodetest.Given{Store: inUse{}}.Base()},
		{LeaseRevoke: &kv.LeaseRevokeRequest{}}: {Base: nodetest.Given{Store: inUse{}}.Base()},
	} {
		if _, err := m.Check(t.Context(), *command); err != nil {
			t.Errorf("%+v: %v", command, err)
		}
	}
}

// testTimeout is how long a test waits for something that takes milliseconds on an idle host.
const testTimeout = 30 * time.Second
