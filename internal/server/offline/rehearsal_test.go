package offline

import (
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/recovery"
)

// TestRehearsalKeepsItsID: with another ID, it would accept writes, and upload as the successor of production.
func TestRehearsalKeepsItsID(t *testing.T) {
	dir, _ := fixture(t, true)
	d := openCopy(t, dir)
	o := recovery.Options{Dead: []string{"2"}, Force: true, KeepSite: true, Rehearse: true}
	must(d.Apply(t.Context(), must(recovery.NewPlan([]recovery.Report{must(d.Report())}, o)), ApplyOptions{}))
	check(must(openMember(t, d, memdisk.NewStore())).Close())

	_, errForce := host.ForceNewCluster(writable, d.path, 9, func(host.DataDir) error { return nil })
	_, errPlan := recovery.NewPlan([]recovery.Report{must(d.Report())}, recovery.Options{Force: true})
	for _, err := range []error{errForce, errPlan} {
		if err == nil || !strings.Contains(err.Error(), "recover abort") {
			t.Errorf("got %v, want the advice to abort", err)
		}
	}
	if id := must(host.ReadIdentity(readOnly, d.path)).ClusterID; !lineage.IsRehearsal(id) {
		t.Errorf("the cluster has the ID %x", id)
	}
}

// TestDrillStaysADrill: with another kind of ID, it could upload to the archive of production.
func TestDrillStaysADrill(t *testing.T) {
	dir, _ := fixture(t, true)
	d := openCopy(t, dir)
	force := func(id uint64) {
		check(host.ForgetNewCluster(writable, d.path))
		must(host.ForceNewCluster(writable, d.path, id, func(host.DataDir) error { return nil }))
	}
	recoverIt := func() {
		plan := must(recovery.NewPlan([]recovery.Report{must(d.Report())}, recovery.Options{Force: true, Nonce: 5}))
		must(d.Apply(t.Context(), plan, ApplyOptions{}))
		check(must(openMember(t, d, memdisk.NewStore())).Close())
	}
	old := lineage.Drill(7)
	force(old)
	for i, step := range []func(){func() { force(9) }, recoverIt, recoverIt, func() { force(11) }} {
		step()
		id := must(host.ReadIdentity(readOnly, d.path)).ClusterID
		if isRecovery := i == 1 || i == 2; !lineage.IsDrill(id) || id == old ||
			isRecovery != lineage.IsRecoveredFrom(id, old) {
			t.Errorf("step %d: cluster %x became %x", i, old, id)
		}
		old = id
	}
}
