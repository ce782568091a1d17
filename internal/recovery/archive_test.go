package recovery

import (
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
)

func TestTakeArchive(t *testing.T) {
	successor := lineage.RecoveredID(7, 99)
	for writer, replaced := range map[uint64][]uint64{7: {7}, successor: {7, successor}} {
		for _, nonce := range []uint64{1, 2} { // it tells two recoveries apart
			o := takeover
			o.Nonce = nonce
			p := takeoverPlan(t, o)
			p.TakeArchive(Archive{Cluster: ID(writer), Revision: 2}, o.Bump)
			if uint64(p.NewCluster) != lineage.RecoveredID(writer, nonce) || !slices.Equal(p.Replaced(), replaced) {
				t.Errorf("with the archive of %x, cluster %v replaces %x", writer, p.NewCluster, p.Replaced())
			}
			if p.Revision != 5+o.Bump { // clients may have seen the survivors' revisions
				t.Errorf("the revision is %d", p.Revision)
			}
		}
	}
}

// TestComparedArchiveIsNotTaken: it has older data than the survivor.
func TestComparedArchiveIsNotTaken(t *testing.T) {
	p := takeoverPlan(t, takeover)
	p.Archive = &Archive{Cluster: 7, Revision: 2}
	if p.TakesArchive() || p.KeptRevision() != 5 {
		t.Errorf("the plan keeps revision %d", p.KeptRevision())
	}
}
