package host

import (
	"errors"
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// TestRivalStopsOnlyASingleGroup: no plan gives a multi-raft host any peers. So if it dials a rival recovery, an
// operator has added that host, and this cluster is the one in use.
func TestRivalStopsOnlyASingleGroup(t *testing.T) {
	own, rival := lineage.RecoveredID(7, 1), lineage.RecoveredID(7, 2)
	for name, test := range map[string]struct {
		otherGroups []raft.GroupID
		want        error
	}{
		"one group":  {nil, ErrFenced},
		"two groups": {[]raft.GroupID{10}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 1)
			c.member(1).cluster = own
			m := c.startAll().elect(1)
			for _, id := range test.otherGroups {
				m.joinGroup(id)
			}
			unlisting := lineage.Record{Cluster: rival, Membership: lineage.Membership{Absent: m.id}}
			m.host.MeetCluster(unlisting)
			if err := m.host.Err(); !errors.Is(err, test.want) {
				t.Errorf("got %v, want %v", err, test.want)
			}
		})
	}
}
