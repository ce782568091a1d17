package admit

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/diagnosis"
)

// busiestMax is the number of clients that Load lists.
const busiestMax = 16

// measuredLoad is the result of MeasureLoad.
type measuredLoad struct {
	total   diagnosis.Load
	busiest []diagnosis.Client
}

// MeasureLoad turns the counts of the last period into rates, and resets them. prefixes has the busiest key prefix of
// the clients that have used any keys.
func (s *Tracker) MeasureLoad(period time.Duration, prefixes map[*fair.Ledger]string) {
	var all []diagnosis.Client
	s.mu.Lock()
	for _, c := range s.known {
		c.prefix = cmp.Or(prefixes[&c.Ledger], c.prefix) // a leak goes on after its last key
		if measured := c.measure(period); measured.IsActive() {
			measured.Name = c.Name.String()
			all = append(all, measured)
		}
	}
	s.mu.Unlock()

	var m measuredLoad
	for _, c := range all {
		m.total = m.total.Plus(c.Load)
	}
	diagnosis.SortClients(all)
	m.busiest = slices.Clone(all[:min(len(all), busiestMax)])
	s.load.Store(&m)
}

// measure resets the client's counts. The caller holds the tracker's mutex.
func (c *Client) measure(period time.Duration) diagnosis.Client {
	rate := func(n *atomic.Int64) float64 { return float64(n.Swap(0)) / period.Seconds() }
	return diagnosis.Client{
		Load: diagnosis.Load{
			Requests: rate(&c.Requests), Bytes: rate(&c.Bytes), ScannedKeys: rate(&c.ScannedKeys),
			Rejected: rate(&c.overLimit), Refused: rate(&c.Refusals),
		},
		Memory:  c.Ledger.Held(fair.Memory) + c.Ledger.Held(fair.Streams) + c.Ledger.Held(fair.Watchers),
		Streams: c.Held[Streams].Load(),
		Prefix:  c.prefix,
	}
}

// Load returns the traffic of all clients and of the busiest ones, as of the last MeasureLoad.
func (s *Tracker) Load() (total diagnosis.Load, busiest []diagnosis.Client) {
	m := cmp.Or(s.load.Load(), &measuredLoad{})
	return m.total, m.busiest
}
