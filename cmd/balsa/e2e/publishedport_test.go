package e2e

import (
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// TestPublishedPorts: the commands work although no advertised client URL leads to its member, as behind a tunnel.
func TestPublishedPorts(t *testing.T) {
	proctest.Require(t)
	t.Parallel()
	t.Run("closed", func(t *testing.T) {
		testPublishedPorts(t, func(*testCluster) string { return deadAddress(t) })
	})
	t.Run("closed, with TLS and a login", func(t *testing.T) {
		long.Test(t)
		secure(t)
		testPublishedPorts(t, func(*testCluster) string { return deadAddress(t) })
	})
	t.Run("hanging", func(t *testing.T) {
		long.Test(t)
		silent, err := net.Listen("tcp", "127.0.0.1:0")
		noError(t, err)
		defer silent.Close()
		testPublishedPorts(t, func(*testCluster) string { return silent.Addr().String() })
	})
	t.Run("another member", func(t *testing.T) {
		long.Test(t)
		testPublishedPorts(t, func(c *testCluster) string { return c.servers.Members[0].Client })
	})
	t.Run("another cluster", func(t *testing.T) {
		long.Test(t)
		other := newTestCluster(t).bootstrap()
		testPublishedPorts(t, func(*testCluster) string { return other.Client })
	})
}

func testPublishedPorts(t *testing.T, advertise func(*testCluster) string) {
	c := newTestCluster(t)
	for _, m := range c.servers.AddInitial(t, "m0", "m1", "m2") {
		m.SetFlag("--advertise-client-urls", "http://"+advertise(c))
		c.start(&process{m})
	}
	c.awaitReady(t)
	all, one := c.doctor(t), newDoctor(t, c.processes[0])
	for _, operator := range []*doctorClient{all, one} {
		operator.flags = append(operator.flags, "--dial-timeout", "500ms")
		operator.reachesAllMembers()
	}
	if securityOf(t) != nil {
		one.relayNeedsPermission()
	}

	c.processes[2].Kill()
	one.first("member-down", "m2 is unreachable: connection refused", "m2")
	one.output(cli.ExitFailure, "status -w text", "1 of 3 members did not respond")
	one.output(cli.ExitFailure, "endpoint health --cluster", "is unhealthy")
	one.output(cli.ExitFailure, "top --once", "1 of 3 members are missing: m2")

	// What happens at their URLs does not show that the others are down, so they may have a quorum.
	c.processes[1].Kill()
	one.first("no-quorum", "There is no quorum for m0")
}

func (p *doctorClient) reachesAllMembers() {
	var ids []string
	for line := range strings.Lines(p.output(cli.ExitOK, "members -w simple")) {
		id, _, _ := strings.Cut(line, ",")
		ids = append(ids, id)
	}
	p.output(cli.ExitOK, "status -w simple", ids...)
	p.output(cli.ExitOK, "endpoint status --cluster", ids...)
	for _, command := range []string{"endpoint health", "endpoint hashkv", "defrag"} {
		out := p.output(cli.ExitOK, command+" --cluster")
		if strings.Count(out, "\n") != len(ids) {
			p.t.Errorf("%s: want a line for each member:\n%s", command, out)
		}
	}
	p.output(cli.ExitOK, "top -w json", `"m0"`, `"m1"`, `"m2"`)
	for _, name := range []string{"m1", "m2", "m0"} {
		p.output(cli.ExitOK, "move-leader "+name, "is the leader")
	}

	p.await("a healthy cluster whose URLs are not checked", func(d diagnosis.Diagnosis) bool {
		isAboutURLs := func(o diagnosis.Omission) bool { return strings.Contains(o.What, "advertised client URL") }
		return len(d.Findings) == 0 && slices.ContainsFunc(d.NotChecked, isAboutURLs)
	})
	dir := p.t.TempDir()
	bundle := filepath.Join(dir, "bundle.tar.gz")
	p.output(cli.ExitOK, "doctor --ignore "+strings.Join(p.unrelated, ",")+" --bundle "+bundle)
	files := readBundle(p.t, bundle)
	for _, id := range ids {
		if !strings.Contains(files, id+"/log.txt") {
			p.t.Errorf("the bundle lacks the log of member %s", id)
		}
	}

	for _, command := range []string{
		"put key value", "alarm list", "members priority m1 0", "snapshot save " + filepath.Join(dir, "backup.db"),
	} {
		p.output(cli.ExitOK, command)
	}
}

func (p *doctorClient) relayNeedsPermission() {
	p.output(cli.ExitOK, "user add guest:"+rootPassword)
	p.output(cli.ExitOK, "move-leader m1")
	guest := &doctorClient{t: p.t, flags: slices.Concat(p.flags, []string{"--user", "guest"})}
	guest.output(cli.ExitOK, "status")
	guest.output(cli.ExitFailure, "move-leader m2", "permission denied")
	out := guest.output(cli.ExitFailure, "endpoint hashkv --cluster")
	if strings.Count(out, "permission denied") != 3 {
		p.t.Errorf("a member has not rejected the user: %s", out)
	}
}

// output repeats a command until it has the exit code, and prints all the texts.
func (p *doctorClient) output(code int, command string, texts ...string) (out string) {
	p.t.Helper()
	defer func() {
		if p.t.Failed() {
			p.t.Log(out)
		}
	}()
	await(p.t, "balsa "+command, func() bool {
		got := try(p.t, "", append(strings.Fields(command), p.flags...)...)
		out = got.out + got.err
		isMissing := func(text string) bool { return !strings.Contains(out, text) }
		return got.code == code && !slices.ContainsFunc(texts, isMissing)
	})
	return out
}

// TestPublishedPortBesideEqualIDs: the advertised URL leads to a cluster with the same settings, and so the same IDs.
func TestPublishedPortBesideEqualIDs(t *testing.T) {
	proctest.Require(t)
	t.Parallel()
	c := newTestCluster(t)
	local, remote := c.make(), c.make()
	peerURL := "http://" + deadAddress(t)
	for _, p := range []*process{local, remote} {
		p.SetFlag("--initial-advertise-peer-urls", peerURL)
		p.SetFlag("--advertise-client-urls", "http://"+local.Client)
		c.start(p)
		p.awaitReady(t)
	}
	operator := newDoctor(t, remote)
	operator.output(cli.ExitOK, "endpoint hashkv --cluster", remote.Client)
	operator.awaitHealthy()
}

// TestOneBrokenClientURL: if other advertised URLs work from here, one that does not is a fault. No relay may hide it.
func TestOneBrokenClientURL(t *testing.T) {
	proctest.Require(t)
	t.Parallel()
	c := startCluster(t)
	c.processes[2].restart(t, "--advertise-client-urls", "http://"+deadAddress(t))
	all, one := c.doctor(t), newDoctor(t, c.processes[0])
	all.first("endpoint", "m2 is running, but", "m2")
	all.output(cli.ExitOK, "status", c.processes[2].Client)
	one.output(cli.ExitFailure, "status", "1 of 3 members did not respond")
	one.output(cli.ExitFailure, "endpoint health --cluster", "is unhealthy")
	one.output(cli.ExitOK, "move-leader m2")
	one.output(cli.ExitOK, "move-leader m1")
}

// TestRelayRejections: a request for another member is never served in its place, and no write is relayed.
func TestRelayRejections(t *testing.T) {
	proctest.Require(t)
	t.Parallel()
	c := newTestCluster(t)
	c.bootstrap()
	ctx := metadata.AppendToOutgoingContext(t.Context(), dial.MetadataMember, "abc")
	for _, test := range []struct {
		method  string
		request any
		want    codes.Code
	}{
		{pb.Maintenance_Status_FullMethodName, &pb.StatusRequest{}, codes.NotFound},
		{pb.KV_Put_FullMethodName, &pb.PutRequest{Key: []byte("key")}, codes.InvalidArgument},
		{pb.Maintenance_Alarm_FullMethodName, &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE},
			codes.InvalidArgument},
	} {
		err := c.conn(0).Invoke(ctx, test.method, test.request, &pb.StatusResponse{})
		if status.Code(err) != test.want {
			t.Errorf("%s: got %v, want %v", test.method, err, test.want)
		}
	}
}

// TestHealthSaysWhatItWaitsFor: each reason is printed once, before the result.
func TestHealthSaysWhatItWaitsFor(t *testing.T) {
	t.Parallel()
	address := deadAddress(t)
	got := try(t, "", "endpoint", "health", "--wait", "2s", "--endpoints", address)
	line := "Waiting for " + address + ": connection refused\n"
	if got.code != cli.ExitFailure || !strings.HasPrefix(got.err, line) || strings.Count(got.err, line) != 1 {
		t.Errorf("%+v", got)
	}
}
