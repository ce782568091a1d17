package renewal

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestIsConfirmedBy: the lessor with token 7 has renewed lease 1, unaware of a command that the read then reveals.
func TestIsConfirmedBy(t *testing.T) {
	for name, c := range map[string]struct {
		missed kv.Command
		want   bool
	}{
		"another lease":  {grant(2, 5), true},
		"a new lessor":   {keep(8, 7), false},
		"its revocation": {revoke(1), false},
	} {
		r := newReplica()
		r.append(grant(1, 5))
		r.append(keep(7, 0))
		r.append(c.missed)
		r.commit(3)
		r.apply(3)
		if got := (Result{Token: 7, TTL: 5}).IsConfirmedBy(r.AppliedStore, 1); got != c.want {
			t.Errorf("%s: confirmed is %v", name, got)
		}
	}
}
