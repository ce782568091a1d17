package starter

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

const testTimeout = 30 * time.Second

// loopbackConfig is the configuration of a server that bootstraps a cluster of its own, on this host's network.
func loopbackConfig(t *testing.T, name string) Config {
	c := testConfig(t, name)
	c.Env.Network = nil
	c.ListenClients, c.ListenPeer = []string{loopback.Address(t)}, loopback.Address(t)
	c.PeerURLs = []string{"http://" + c.ListenPeer}
	return c
}

const exitUnreachable, exitInvalid, exitRemoved, exitDirectoryLost = 2, 3, 20, 21

// expectError checks that the server does not start, and would exit with this code.
func expectError(t *testing.T, c Config, code int, text string) {
	t.Helper()
	m, err := c.open(t.Context())
	if err == nil {
		m.Close()
	}
	if condition.Of(err).ExitCode() != code || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want exit code %d, %q", err, code, text)
	}
}

// initialMembers returns the configurations of a new cluster's initial members. Each has its own copy of the list of
// members.
func initialMembers(t *testing.T, names ...string) (all []Config) {
	var initial []settings.Member
	for _, name := range names {
		c := loopbackConfig(t, name)
		c.HeartbeatInterval, c.ElectionTimeout = 20*time.Millisecond, 200*time.Millisecond
		all = append(all, c)
		initial = append(initial, settings.Member{Name: name, PeerURLs: c.PeerURLs})
	}
	for i := range all {
		all[i].InitialCluster = slices.Clone(initial)
	}
	return all
}

func start(t *testing.T, c Config) *Member {
	t.Helper()
	m, err := c.open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.Close() })
	return m
}

// startAll starts the initial members of a cluster, each of which waits for the others.
func startAll(t *testing.T, configs ...Config) []*Member {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	t.Cleanup(cancel)
	all, errs := make([]*Member, len(configs)), make([]error, len(configs))
	var opening sync.WaitGroup
	for i, c := range configs {
		opening.Go(func() {
			all[i], errs[i] = c.open(ctx)
			if errs[i] == nil {
				t.Cleanup(func() { all[i].Close() })
			}
		})
	}
	opening.Wait()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	return all
}

func awaitReady(t *testing.T, all ...*Member) {
	t.Helper()
	for _, m := range all {
		select {
		case <-m.Ready():
		case <-time.After(testTimeout):
			t.Fatalf("not ready: %+v", m.Status())
		}
	}
}

// call makes a membership change, and retries until it succeeds: the leader may not have heard from all members yet.
func call(t *testing.T, c Config, do func(context.Context, pb.ClusterClient) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	conn, err := dial.Dialer{Timeout: testTimeout}.Endpoint(ctx, c.ListenClients[0])
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for {
		err := do(ctx, pb.NewClusterClient(conn))
		if err == nil {
			return
		}
		isTransient := status.Code(err) == codes.Unavailable || status.Code(err) == codes.DeadlineExceeded ||
			etcdapi.IsOrExtendsError(err, rpctypes.ErrGRPCMemberNotEnoughStarted, rpctypes.ErrGRPCPeerURLExist)
		if !isTransient || ctx.Err() != nil {
			t.Fatal(err)
		}
	}
}

// replace replaces the member id with a new member at the URL.
func replace(t *testing.T, at Config, id uint64, peerURL string) (added uint64) {
	t.Helper()
	call(t, at, func(ctx context.Context, cluster pb.ClusterClient) error {
		ctx = metadata.AppendToOutgoingContext(ctx, etcdapi.MetadataReplaces, strconv.FormatUint(id, 16))
		r, err := cluster.MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: []string{peerURL}}, grpc.WaitForReady(true))
		added = r.GetMember().GetID()
		return err
	})
	return added
}

// isFree checks that no server listens on an address.
func isFree(t *testing.T, address string) {
	t.Helper()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Errorf("%s: %v", address, err)
		return
	}
	l.Close()
}

// TestReplacedServerIsRejected: another member has replaced a server, and the server is started again with its
// old command and an empty directory. It is rejected before it serves any client, wherever the new member is.
func TestReplacedServerIsRejected(t *testing.T) {
	t.Parallel()
	for _, sameURL := range []bool{false, true} {
		cs := initialMembers(t, "a", "b", "c")
		all := startAll(t, cs...)
		awaitReady(t, all...)
		c := all[2]
		peerURL := cs[2].PeerURLs[0]
		if !sameURL {
			peerURL = "http://" + loopback.Address(t)
		}
		added := replace(t, cs[0], uint64(c.Status().ID), peerURL)
		if err := c.Wait(t.Context()); condition.Of(err) != condition.Removed {
			t.Errorf("the old member stopped with %v", err)
		}
		c.Close()
		if err := os.RemoveAll(cs[2].Dir); err != nil {
			t.Fatal(err)
		}
		text := "has no member at " + cs[2].PeerURLs[0]
		if sameURL {
			text = "has replaced this server"
		}
		expectError(t, cs[2], exitRemoved, text)
		isFree(t, cs[2].ListenClients[0])
		if !sameURL {
			continue
		}
		cs[2].Existing = true
		again := start(t, cs[2])
		awaitReady(t, again)
		if uint64(again.Status().ID) != added {
			t.Errorf("it starts as %x, and was added as %x", again.Status().ID, added)
		}
	}
}

// TestNothingChangesBeforeItCanStart: a server that cannot start does not become a member first.
func TestNothingChangesBeforeItCanStart(t *testing.T) {
	t.Parallel()
	cs := initialMembers(t, "a")
	a := start(t, cs[0])
	awaitReady(t, a)
	taken := cs[0].ListenClients[0]
	file := t.TempDir() + "/file"
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for name, misconfigure := range map[string]func(*Config){
		"the clients' port is taken": func(c *Config) { c.ListenClients = []string{taken} },
		"the peers' port is taken":   func(c *Config) { c.ListenPeer = taken },
		"the probes' port is taken":  func(c *Config) { c.ListenHTTP = []string{taken} },
		"data-dir is a file":         func(c *Config) { c.Dir = file },
	} {
		c := loopbackConfig(t, "b")
		c.JoinEndpoints = []string{taken}
		misconfigure(&c)
		if m, err := c.open(t.Context()); err == nil {
			m.Close()
			t.Errorf("%s, and it starts", name)
		}
		if n := len(a.Status().Members); n != 1 {
			t.Errorf("%s: there are %d members", name, n)
		}
	}
}

// TestSpellings: members that were given the same addresses in different spellings bootstrap one cluster.
func TestSpellings(t *testing.T) {
	t.Parallel()
	cs := initialMembers(t, "a", "b", "c")
	for i := range cs[1].InitialCluster {
		m := &cs[1].InitialCluster[i]
		m.PeerURLs = []string{strings.Replace(m.PeerURLs[0], "http", "HTTP", 1) + "/"}
	}
	awaitReady(t, startAll(t, cs...)...)
}

// TestDifferentInitialMembers: two initial members were given different clusters, and neither is bootstrapped yet.
func TestDifferentInitialMembers(t *testing.T) {
	t.Parallel()
	cs := initialMembers(t, "a", "b", "c")
	cs[0].UnsafeBootstrap = true
	start(t, cs[0])
	cs[1].Token = "another"
	expectError(t, cs[1], exitInvalid, "was started with a different member list or token")
}

// TestDataDirOverridesSettings: after the first start, the bootstrap settings do not matter, not even
// before the cluster is bootstrapped.
func TestDataDirOverridesSettings(t *testing.T) {
	t.Parallel()
	cs := initialMembers(t, "a", "b", "c")
	forget := func(c *Config) {
		c.Name, c.Token, c.PeerURLs, c.InitialCluster = "renamed", "another", nil, nil
	}
	cs[0].UnsafeBootstrap, cs[1].UnsafeBootstrap = true, true
	start(t, cs[0]).Close() // one of three cannot elect a leader
	forget(&cs[0])
	a, b := start(t, cs[0]), start(t, cs[1])
	awaitReady(t, a, b)
	a.Close()
	b.Close()
	forget(&cs[1])
	awaitReady(t, start(t, cs[0]), start(t, cs[1]))
}

// TestAnyPeerURLLeadsToAMember: no server responds at the first of a member's URLs.
func TestAnyPeerURLLeadsToAMember(t *testing.T) {
	t.Parallel()
	cs := initialMembers(t, "a", "b", "c")
	urls := []string{"http://" + loopback.Address(t), cs[2].PeerURLs[0]}
	cs[2].PeerURLs = urls
	for i := range cs {
		cs[i].InitialCluster[2].PeerURLs = urls
	}
	all := startAll(t, cs...)
	awaitReady(t, all...)
	a, b := all[0], all[1]
	b.Close() // without c there is no quorum
	cs[0].Name = "renamed"
	a.Close()
	awaitReady(t, start(t, cs[0]))
}

func TestReplacementWithoutListenPeer(t *testing.T) {
	configs := initialMembers(t, "a", "b", "c")
	c := &configs[2]
	c.ListenPeer, c.AutoReplace = "", true
	all := startAll(t, configs...)
	awaitReady(t, all...)
	if err := errors.Join(all[2].Close(), os.RemoveAll(c.Dir)); err != nil {
		t.Fatal(err)
	}
	awaitReady(t, start(t, *c))
}
