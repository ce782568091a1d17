package recovery

import (
	"fmt"
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
)

// TestOnlyARealPlanFences crosses each way to get a cluster ID with a rehearsal. A cluster fences by its ID alone, and
// uploads to the archive unless its ID is a drill's.
func TestOnlyARealPlanFences(t *testing.T) {
	recovered := func(id ID) ID { return ID(lineage.RecoveredID(uint64(id), 99)) }
	for _, old := range []ID{7, recovered(7)} {
		// The writers of the archive whose state the plan takes. Zero means that it keeps the survivor's.
		for _, writer := range []ID{0, old, recovered(old), recovered(recovered(old))} {
			for _, o := range allOptions() {
				t.Run(fmt.Sprintf("%v %v %+v", old, writer, o), func(t *testing.T) { checkFencing(t, old, writer, o) })
			}
		}
	}
}

func allOptions() (all []Options) {
	for _, nonce := range []uint64{0, 1<<64 - 1, lineage.Rehearsal(1), lineage.RecoveredID(7, 1)} {
		for flags := range 1 << 4 {
			o := Options{
				Dead: takeover.Dead, Nonce: nonce, Rehearse: flags&1 != 0, KeepSite: flags&2 != 0, Force: flags&4 != 0,
			}
			if flags&8 != 0 {
				o.Survivor = "n4"
			}
			all = append(all, o)
		}
	}
	return all
}

func checkFencing(t *testing.T, old, writer ID, o Options) {
	reports := site("123", "")
	for i := range reports {
		reports[i].Cluster = old
	}
	p, err := NewPlan(reports, o)
	if mustFail := o.Rehearse && !o.KeepSite; (err != nil) != mustFail {
		t.Fatalf("got the error %v", err)
	} else if mustFail {
		return
	}
	replaced := []ID{old}
	if writer != 0 {
		p.TakeArchive(Archive{Cluster: writer, Last: Position{Term: 1, Index: 20}, Revision: 16}, o.Bump)
		replaced = append(replaced, writer)
	}
	p, err = DecodePlan(File{Plan: p}.Encode())
	if err != nil {
		t.Fatal(err)
	}
	id := uint64(p.NewCluster)
	if p.IsRehearsal() != o.Rehearse || lineage.IsDrill(id) != o.Rehearse {
		t.Errorf("cluster %x is a rehearsal: %t, and uploads: %t", id, p.IsRehearsal(), !lineage.IsDrill(id))
	}
	for _, cluster := range replaced {
		fences := lineage.Record{Cluster: uint64(cluster)}.YieldsTo(lineage.Record{Cluster: id})
		if fences == o.Rehearse {
			t.Errorf("cluster %x fences cluster %v: %t", id, cluster, fences)
		}
	}
}
