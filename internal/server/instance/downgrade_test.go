package instance

import (
	"errors"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/api/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/levels"
	"github.com/balsa-raft/balsa/kv"
)

func (s *testServer) downgrade(t *testing.T, action pb.DowngradeRequest_DowngradeAction) error {
	t.Helper()
	_, err := pb.NewMaintenanceClient(s.conn).Downgrade(t.Context(),
		&pb.DowngradeRequest{Action: action, Version: etcdapi.DowngradeVersion})
	return err
}

// mustAllowRollback checks that a downgrade rejects the commands that 0.1.0 cannot read.
func (s *testServer) mustAllowRollback(t *testing.T) {
	t.Helper()
	if err := s.grant(t, 1); status.Code(err) != codes.FailedPrecondition || s.Store.Level() != 1 {
		t.Fatalf("%s: with a downgrade enabled, a lease grant returned %v, and the store has level %d",
			s.config.Name, err, s.Store.Level())
	}
}

// TestDowngradeAtLevel1: the responses are etcd's. A member that is down keeps the cluster at level 1 meanwhile.
func TestDowngradeAtLevel1(t *testing.T) { simulate(t, testDowngradeAtLevel1) }

func testDowngradeAtLevel1(t *testing.T) {
	s := startInitialMember(t, atLevel1(t))
	s.join(t, true).shutDown(t)
	const success, inProgress = `version:"3.7"`, "etcdserver: cluster has a downgrade job in progress"
	for _, step := range [][3]string{
		{"Downgrade", `action:CANCEL`, success},
		{"Downgrade", `version:"3.6"`, success},
		{"Downgrade", `version:"3.6.1"`, success},
		{"Downgrade", `action:ENABLE version:"3.6"`, success},
		{"Downgrade", `action:ENABLE version:"3.6"`, inProgress},
		{"Downgrade", `version:"3.6"`, inProgress},
		{"Status", ``, `downgradeInfo:{enabled:true targetVersion:"3.6.0"}`},
		{"LeaseGrant", `TTL:60`, `end it with "balsa downgrade cancel"`},
		{"Put", `key:"a"`, "revision:2"},
		{"Downgrade", `action:CANCEL`, success},
		{"Status", ``, `downgradeInfo:{}`},
	} {
		if got := (caller{t, s.conn}).call(step[0], step[1]); !strings.Contains(got, step[2]) {
			t.Errorf("%s %s: %s, want %s", step[0], step[1], got, step[2])
		}
	}
}

// TestDowngradeOutlivesRestarts: a downgrade that is enabled while a member is down reaches that member later, and
// survives a restart of all members. Once it is cancelled at any member, the cluster raises its level by itself.
func TestDowngradeOutlivesRestarts(t *testing.T) { simulate(t, testDowngradeOutlivesRestarts) }

func testDowngradeOutlivesRestarts(t *testing.T) {
	all := startThree(t, atLevel1(t))
	all[2].shutDown(t)
	if err := errors.Join(levels.RemoveDowngradeFile(all[2].config.Env.FS, all[2].config.Dir),
		all[0].downgrade(t, pb.DowngradeRequest_CANCEL),
		all[1].downgrade(t, pb.DowngradeRequest_ENABLE)); err != nil {
		t.Fatal(err)
	}
	all[2] = openReady(t, all[2].config)[0]
	for _, s := range all {
		eventually(t, "the downgrade to reach "+s.config.Name, s.Levels.DowngradeEnabled)
	}
	for _, s := range all {
		s.shutDown(t)
	}
	for _, s := range all[:2] { // the member that adopted the downgrade is enough
		if !levels.HasDowngradeFile(s.config.Env.FS, s.config.Dir, s.config.Cluster()) ||
			levels.RemoveDowngradeFile(s.config.Env.FS, s.config.Dir) != nil {
			t.Fatalf("%s has not stored the downgrade", s.config.Name)
		}
	}
	all = openReady(t, all[0].config, all[1].config, all[2].config)
	for _, s := range all {
		s.mustAllowRollback(t)
	}
	if err := all[1].downgrade(t, pb.DowngradeRequest_CANCEL); err != nil {
		t.Fatal(err)
	}
	for _, s := range all {
		eventually(t, "the level to be raised", func() bool { return s.Store.Level() == kv.LevelMax })
	}
}

// TestCancelIsNotUndone: a member that has seen a cancel does not adopt the downgrade from one that has not yet.
func TestCancelIsNotUndone(t *testing.T) { simulate(t, testCancelIsNotUndone) }

func testCancelIsNotUndone(t *testing.T) {
	all := startThree(t, atLevel1(t))
	if err := all[0].Levels.SetDowngrade(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	all[0].mustAllowRollback(t)
	if all[0].Levels.DowngradeEnabled() {
		t.Error("the member has enabled the downgrade again")
	}
}

// TestForcedClusterHasAllFeatures: the survivor of a cluster at level 1 waits for no lost member, and does not keep
// that cluster's downgrade.
func TestForcedClusterHasAllFeatures(t *testing.T) { simulate(t, testForcedClusterHasAllFeatures) }

func testForcedClusterHasAllFeatures(t *testing.T) {
	all := startThree(t, atLevel1(t))
	if err := all[0].Levels.SetDowngrade(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	for _, s := range all {
		s.shutDown(t)
	}
	c := all[0].config
	node := balsa.Config{FS: c.Env.FS, Dir: c.Dir, Logger: c.Logger}
	if _, err := balsa.ForceNewCluster(t.Context(), node, true); err != nil {
		t.Fatal(err)
	}
	openReady(t, c)[0].mustHaveAllFeatures(t)
}

// TestDowngradeMeetsTheRaise: either a downgrade is enabled, or the level is raised, and never both.
func TestDowngradeMeetsTheRaise(t *testing.T) { simulate(t, testDowngradeMeetsTheRaise) }

func testDowngradeMeetsTheRaise(t *testing.T) {
	enabled := 0
	for i := range 20 {
		s := start(t, atLevel1(t))
		var both sync.WaitGroup
		var downgraded error
		if err := s.downgrade(t, pb.DowngradeRequest_CANCEL); err != nil {
			t.Fatal(err)
		}
		both.Go(func() {
			for range i % 4 { // so that either can come first
				s.put(t)
			}
			s.grant(t, 1)
		})
		both.Go(func() { downgraded = s.downgrade(t, pb.DowngradeRequest_ENABLE) })
		both.Wait()
		if downgraded == nil {
			enabled++
		}
		raised := s.Levels.Raise(t.Context())
		if (raised == nil) == (downgraded == nil) || s.Store.Level() == 1 != (downgraded == nil) {
			t.Fatalf("the raise: %v; the downgrade: %v; the store has level %d", raised, downgraded, s.Store.Level())
		}
		s.shutDown(t)
	}
	t.Logf("%d of 20 were enabled", enabled)
}
