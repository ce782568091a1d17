package server

import (
	"strings"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa/internal/long"
	"github.com/balsa-raft/balsa/internal/released"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func (s *testServer) downgrade(t *testing.T, action pb.DowngradeRequest_DowngradeAction) error {
	t.Helper()
	_, err := pb.NewMaintenanceClient(s.conn).Downgrade(t.Context(),
		&pb.DowngradeRequest{Action: action, Version: DowngradeVersion})
	return err
}

// mustKeepWayBack checks that a downgrade keeps clients from what 0.1.0 cannot read.
func (s *testServer) mustKeepWayBack(t *testing.T) {
	t.Helper()
	if err := s.grant(t, 1); status.Code(err) != codes.FailedPrecondition || s.store.Level() != 1 {
		t.Fatalf("%s: while a downgrade is enabled a lease ends with %v, and the store has level %d",
			s.config.Name, err, s.store.Level())
	}
}

// TestDowngradeToOldRelease: while a downgrade is enabled, the members are replaced by 0.1.0, one
// after another. No client can close the way back at any of them, whichever member has been restarted meanwhile.
func TestDowngradeToOldRelease(t *testing.T) {
	long.Test(t)
	if testing.Short() {
		t.Skip("starts processes")
	}
	t.Parallel()
	old := released.Named(t, "0.1.0").Build(t, "./cmd/balsa")
	all := startThree(t, nil)
	if err := all[1].downgrade(t, pb.DowngradeRequest_ENABLE); err != nil {
		t.Fatal(err)
	}
	for _, s := range all {
		s.mustKeepWayBack(t)
		r, err := pb.NewMaintenanceClient(s.conn).Status(t.Context(), &pb.StatusRequest{})
		if err != nil || !r.DowngradeInfo.Enabled {
			t.Errorf("%s: status %v, %v", s.config.Name, r, err)
		}
	}
	if err := all[1].Server.Close(); err != nil {
		t.Fatal(err)
	}
	all[1] = open(t, all[1].config) // it knows nothing of the downgrade, but asks the others
	<-all[1].Ready()
	all[1].mustKeepWayBack(t)
	var last *releasedServer
	for i, s := range all {
		if err := s.Server.Close(); err != nil {
			t.Fatal(err)
		}
		last = startReleased(t, old, s.config).awaitReady()
		for _, left := range all[i+1:] {
			left.mustKeepWayBack(t)
		}
	}
	if strings.Contains(last.said.String(), "cannot read") {
		t.Errorf("%s", last.said)
	}
}

// TestDowngradeIsCancelled: a downgrade that is cancelled at any member ends at all of them.
func TestDowngradeIsCancelled(t *testing.T) {
	t.Parallel()
	all := startThree(t, nil)
	if err := all[0].downgrade(t, pb.DowngradeRequest_ENABLE); err != nil {
		t.Fatal(err)
	}
	all[2].mustKeepWayBack(t)
	if err := all[2].Server.Close(); err != nil {
		t.Fatal(err)
	}
	all[2] = open(t, all[2].config) // it was not told, and asks
	<-all[2].Ready()
	all[2].mustKeepWayBack(t)
	if err := all[1].downgrade(t, pb.DowngradeRequest_CANCEL); err != nil {
		t.Fatal(err)
	}
	if err := all[2].grant(t, 1); err != nil {
		t.Errorf("after the downgrade was cancelled: %v", err)
	}
}

// TestDowngradeMeetsTheFirstLease: either a downgrade is enabled, or a first lease is granted, and never both.
func TestDowngradeMeetsTheFirstLease(t *testing.T) {
	t.Parallel()
	enabled := 0
	for range 20 {
		s := start(t, nil)
		var both sync.WaitGroup
		var granted, downgraded error
		both.Go(func() { granted = s.grant(t, 1) })
		both.Go(func() { downgraded = s.downgrade(t, pb.DowngradeRequest_ENABLE) })
		both.Wait()
		if downgraded == nil {
			enabled++
		}
		if (granted == nil) == (downgraded == nil) || s.store.Level() == 2 != (granted == nil) {
			t.Fatalf("the lease: %v; the downgrade: %v; the store has level %d", granted, downgraded, s.store.Level())
		}
		if err := s.Server.Close(); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("%d of 20 were enabled", enabled)
}
