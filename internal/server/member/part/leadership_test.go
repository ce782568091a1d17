package part

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
)

func TestContactGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var v View
		v.leadership.Store(newLeadership(2, 1))
		for i, leader := range []balsa.NodeID{0, 2, 0, 0, 2} {
			v.observeLeader(leader, 1)
			time.Sleep(contactGrace * 2 / 3)
			if got := v.leadership.Load().IsOutOfContact(); got != (i == 3) {
				t.Errorf("step %d: out of contact: %v", i, got)
			}
		}
	})
}
