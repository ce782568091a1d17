package incident

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/recording"
	"github.com/balsa-raft/balsa/raft"
)

// outageTimeout is how long after the last failed attempt an outage counts as over. Followers send each other nothing,
// so there may be no message that shows its end.
const outageTimeout = 10 * time.Second

// Outages tracks which members are unreachable. The core is notified at each attempt, but operators only once.
type Outages []outage

type outage struct {
	peer raft.NodeID
	last time.Time
}

// Repeats must be called with each step. It reports whether the step only repeats a known outage.
func (all *Outages) Repeats(s recording.Step) bool {
	switch in := s.Input.(type) {
	case recording.Tick:
		*all = slices.DeleteFunc(*all, func(o outage) bool { return s.Time.Sub(o.last) > outageTimeout })
	case recording.Receive:
		*all = slices.DeleteFunc(*all, func(o outage) bool { return o.peer == in.From })
	case recording.Unreachable:
		if i := slices.IndexFunc(*all, func(o outage) bool { return o.peer == in.Peer }); i >= 0 {
			(*all)[i].last = s.Time
			return true
		}
		*all = append(*all, outage{in.Peer, s.Time})
	}
	return false
}
