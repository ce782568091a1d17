package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// TestRehearsalLogin: a rehearsal accepts logins but no writes, and shares no token with production.
func TestRehearsalLogin(t *testing.T) {
	long.Test(t)
	proctest.Require(t)
	t.Parallel()
	c := newTestCluster(t)
	voter := c.bootstrap()
	replica := c.make("--replica", "--join", voter.Client)
	replica.Args = append(replica.Args, "--initial-advertise-peer-urls", replica.Peer)
	c.start(replica)
	replica.awaitReady(t)
	voter.at(t, "user", "add", "root:r")
	voter.at(t, "auth", "enable")
	login := func(p *process) string {
		request := &pb.AuthenticateRequest{Name: "root", Password: "r"}
		r, err := pb.NewAuthClient(dialProcess(t, p)).Authenticate(t.Context(), request)
		noError(t, err)
		return r.Token
	}
	expect := func(p *process, token string, want error) {
		t.Helper()
		ctx := metadata.AppendToOutgoingContext(t.Context(), rpctypes.TokenFieldNameGRPC, token)
		_, err := pb.NewKVClient(dialProcess(t, p)).Range(ctx, &pb.RangeRequest{Key: []byte("k")})
		if rpctypes.Error(err) != want {
			t.Errorf("%s: got %v, want %v", p.Name, err, want)
		}
	}
	production := login(voter)
	expect(replica, production, nil)

	noError(t, replica.Stop())
	plan := filepath.Join(t.TempDir(), "plan.json")
	for _, args := range [][]string{
		{"recover", "plan", replica.Dir, "--dead", voter.Name, "--keep-site", "--rehearse", "--out", plan},
		{"recover", "apply", plan, replica.Dir},
	} {
		if got := try(t, "", args...); got.code != cli.ExitOK {
			t.Fatalf("%v: %+v", args, got)
		}
	}
	replica.start(t)
	replica.awaitReady(t)
	rehearsal := login(replica)
	expect(replica, rehearsal, nil)
	expect(replica, production, rpctypes.ErrInvalidAuthToken)
	expect(voter, rehearsal, rpctypes.ErrInvalidAuthToken)
	got := try(t, "", "put", "k", "v", "--user", "root:r", "--endpoints", replica.Client)
	if !strings.Contains(got.err, "accepts no writes") {
		t.Errorf("a write: %+v", got)
	}
}
