package instance

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/balsa-raft/balsa/internal/dev/testkit/testrestore"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/levels"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// grant proposes a lease, which is of level 2.
func (s *testServer) grant(t *testing.T, id int64) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	_, err := pb.NewLeaseClient(s.conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: id, TTL: 60})
	return err
}

// mustReject checks that no lease is granted, and that the error says why. An earlier rejection may still be cached for
// a moment.
func (s *testServer) mustReject(t *testing.T, want string) {
	t.Helper()
	var err error
	defer func() {
		if t.Failed() {
			t.Logf("last: %v", err)
		}
	}()
	eventually(t, want, func() bool {
		err = s.grant(t, 1)
		if err == nil || s.Store.Level() != 1 {
			t.Fatalf("a lease grant returned %v at level %d; want a rejection at level 1", err, s.Store.Level())
		}
		return status.Code(err) == codes.FailedPrecondition && strings.Contains(status.Convert(err).Message(), want)
	})
}

// atLevel1 gives the initial members the data of a cluster that has run at level 1, and leaves them stopped.
func atLevel1(t *testing.T, configs ...Config) []Config {
	t.Helper()
	var nodes []part.Node
	for _, c := range configs {
		n, _ := openTestNode(t, newTestRun(t, c))
		defer n.Close()
		nodes = append(nodes, n)
	}
	for i, c := range configs {
		publish := &kv.MemberAttributes{ID: c.ID, Name: c.Name}
		put := &kv.PutRequest{Key: []byte(c.Name)}
		for _, command := range []kv.Command{{Publish: publish}, {Put: put}} {
			if _, err := nodes[i].Propose(t.Context(), command); err != nil {
				t.Fatal(err)
			}
		}
	}
	return configs
}

func (s *testServer) shutDown(t *testing.T) {
	t.Helper()
	if err := s.Server.Close(); err != nil {
		t.Fatal(err)
	}
}

func openReady(t *testing.T, configs ...Config) (all []*testServer) {
	t.Helper()
	for _, c := range configs {
		all = append(all, open(t, c))
	}
	for _, s := range all {
		select {
		case <-s.Ready():
		case <-time.After(testTimeout):
			t.Fatalf("%s is not ready after %v", s.config.Name, testTimeout)
		}
	}
	return all
}

// mustHaveAllFeatures checks that a ready member has the usual level, and accepts commands of each level.
func (s *testServer) mustHaveAllFeatures(t *testing.T) {
	t.Helper()
	if got := s.Store.Level(); got < levels.LevelUsual {
		t.Fatalf("%s is at level %d", s.config.Name, got)
	}
	id := int64(s.config.ID >> 1)
	for _, command := range []kv.Command{
		{LeaseGrant: &kv.LeaseGrantRequest{ID: id, TTL: 60}},
		{Alarm: &kv.AlarmRequest{Alarm: kv.Alarm{Type: kv.AlarmNoSpace, Member: 1}, Off: true}},
		{Auth: &auth.Change{Op: auth.RoleAdd, Role: s.config.Name}},
	} {
		_, err := s.Writes.Propose(t.Context(), &emptypb.Empty{}, command)
		if status.Code(err) == codes.FailedPrecondition {
			t.Errorf("%s: %+v: %v", s.config.Name, command, err)
		}
	}
}

// crashBeforePublish runs the initial members until each is known to have started, and stops them before any has
// published.
func crashBeforePublish(t *testing.T, configs []Config) []Config {
	var nodes []part.Node
	for _, c := range configs {
		n, _ := openTestNode(t, newTestRun(t, c))
		defer n.Close()
		nodes = append(nodes, n)
	}
	eventually(t, "initial members to be known", func() bool {
		return !slices.ContainsFunc(nodes, func(n part.Node) bool {
			return slices.ContainsFunc(n.Status().Members, func(m node.Member) bool { return m.Incarnation == 0 })
		})
	})
	return configs
}

// TestNewClusterNeedsOnlyAQuorum: two of three initial members have all features when they are ready.
func TestNewClusterNeedsOnlyAQuorum(t *testing.T) {
	t.Parallel()
	for name, initialMembers := range map[string]func(*testing.T) []Config{
		"one never starts": func(t *testing.T) []Config { return initialMembersOf(t, 3) },
		"one dies at once": func(t *testing.T) []Config { return crashBeforePublish(t, initialMembersOf(t, 3)) },
		"restored from level 1, and one dies at once": func(t *testing.T) []Config {
			useRealFiles(t) // package backup reads and writes only those
			old, configs := atLevel1(t, testConfig(t))[0], initialMembersOf(t, 3)
			for _, c := range configs {
				store, _, err := backup.Read(old.Dir, backup.Options{})
				if err == nil {
					err = testrestore.Restore(c.BootstrapConfig(c.Identity), store, testrestore.Options{})
					store.Close()
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			return crashBeforePublish(t, configs)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				for _, s := range openReady(t, initialMembers(t)[:2]...) {
					s.mustHaveAllFeatures(t)
				}
			})
		})
	}
}

// TestUpgradedClusterWaitsForAllMembers: a cluster that has run at level 1 stays there while any member with data is
// down, even a learner, and even if an empty member joins. Then it raises the level by itself, and needs only a quorum.
func TestUpgradedClusterWaitsForAllMembers(t *testing.T) {
	simulate(t, testUpgradedClusterWaitsForAllMembers)
}

func testUpgradedClusterWaitsForAllMembers(t *testing.T) {
	configs := atLevel1(t, initialMembersOf(t, 3)...)
	for i := range configs {
		configs[i].MaxLearners = 3
	}
	one := openReady(t, configs[:2]...)[0]
	down := one.join(t, true)
	down.shutDown(t)
	late := openReady(t, configs[2])[0]
	one.join(t, true)
	unstarted := one.add(t, true) // which does not count
	_, err := pb.NewLeaseClient(one.conn).LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: 1})
	if status.Convert(err).Message() != kv.ErrLeaseNotFound.Error() {
		t.Errorf("revoking a nonexistent lease: %v", err)
	}
	one.mustReject(t, fmt.Sprintf("start %s (%x), which does not respond (", down.config.Name, down.config.ID))
	down = openReady(t, down.config)[0]
	eventually(t, "the level to be raised", func() bool { return one.Store.Level() == levels.LevelUsual })
	down.shutDown(t)
	late.shutDown(t)
	one.mustHaveAllFeatures(t)
	if m := one.Membership.Roster().Find(unstarted.ID); m == nil {
		t.Error("the unstarted member is not in the roster, so the test proves nothing")
	}
}

// TestRaisedLevelIsInvisible: clients see the same before and after, and the level survives a restart. Not even an
// alarm keeps a cluster at level 2.
func TestRaisedLevelIsInvisible(t *testing.T) { simulate(t, testRaisedLevelIsInvisible) }

func testRaisedLevelIsInvisible(t *testing.T) {
	configs := atLevel1(t, initialMembersOf(t, 3)...)
	s := openReady(t, configs[:2]...)[0]
	visible := func() (all []string) {
		for _, method := range []string{"HashKV", "AuthStatus", "MemberList", "LeaseLeases", "UserList", "Alarm"} {
			all = append(all, caller{t, s.conn}.call(method, ""))
		}
		return all
	}
	alarm := &kv.AlarmRequest{Alarm: kv.Alarm{Type: kv.AlarmCorrupt, Member: 1}}
	if _, err := s.node.Propose(t.Context(), kv.Command{Alarm: alarm}); err != nil || s.Store.Level() != 2 {
		t.Fatalf("level %d: %v", s.Store.Level(), err)
	}
	before := visible()
	openReady(t, configs[2])
	eventually(t, "the level to be raised", func() bool { return s.Store.Level() == levels.LevelUsual })
	s.shutDown(t)
	s = openReady(t, s.config)[0]
	if after := visible(); !slices.Equal(before, after) || s.Store.Level() != levels.LevelUsual {
		t.Errorf("at level %d clients see\n%q\nand before\n%q", s.Store.Level(), after, before)
	}
}

// TestForcedClusterHasAllFeatures: the survivor of a cluster at level 1 waits for no lost member.
func TestForcedClusterHasAllFeatures(t *testing.T) { simulate(t, testForcedClusterHasAllFeatures) }

func testForcedClusterHasAllFeatures(t *testing.T) {
	c := atLevel1(t, initialMembersOf(t, 3)...)[0]
	config := node.Config{FS: c.Env.FS, Dir: c.Dir, Logger: c.Logger}
	if _, err := node.ForceNewCluster(t.Context(), config, true); err != nil {
		t.Fatal(err)
	}
	openReady(t, c)[0].mustHaveAllFeatures(t)
}
