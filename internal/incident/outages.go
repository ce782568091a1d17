package incident

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/recording"
)

// outageOver is how long after the last failed attempt an outage counts as over. Followers send each other nothing, so
// no message may show it.
const outageOver = 10 * time.Second

// Outages knows which members cannot be reached. The core is notified at each attempt, and operators only once.
type Outages []outage

type outage struct {
	peer raft.NodeID
	last time.Time
}

// Repeats takes each step in, and reports whether it only says that an outage goes on.
func (all *Outages) Repeats(s recording.Step) bool {
	switch in := s.Input.(type) {
	case recording.Tick:
		*all = slices.DeleteFunc(*all, func(o outage) bool { return s.Time.Sub(o.last) > outageOver })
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
