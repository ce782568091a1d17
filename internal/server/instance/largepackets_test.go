package instance

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
)

// TestDiagnosisOfAWrongMTU: the cluster is idle, so only the diagnosis itself sends a large packet.
func TestDiagnosisOfAWrongMTU(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, _ := wanCluster(t, 3)
		for _, mtu := range []int64{0, 1400, 0} {
			members[1].firewall.mtu.Store(mtu)
			time.Sleep(5 * time.Second)
			var d diagnosis.Diagnosis
			err := grpcjson.Call(t.Context(), members[1].conn, diagnosis.MethodDiagnose, struct{}{}, &d)
			if err != nil {
				t.Fatal(err)
			}
			found := slices.ContainsFunc(d.Findings, func(f diagnosis.Finding) bool {
				return strings.Contains(f.Problem, "drops large packets") && strings.Contains(f.Commands[0], "-M do")
			})
			if found != (mtu > 0) {
				t.Errorf("MTU %d: %+v", mtu, d.Findings)
			}
		}
	})
}
