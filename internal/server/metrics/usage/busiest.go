package usage

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/balsa-raft/balsa/internal/budget/fair"
)

// busiestDepth is the most separators that a client's busiest prefix has.
const busiestDepth = 4

// weightedKey is a key, and the cost of its uses.
type weightedKey struct {
	key  []byte
	cost int64
}

// BusiestPrefixes returns the busiest prefix of each client that has used keys during the period. Its characters are
// escaped as in a Go string.
func (r *RecentKeys) BusiestPrefixes(period time.Duration) map[*fair.Ledger]string {
	used := map[*fair.Ledger][]weightedKey{}
	r.visit(int64(period/time.Second)+1, func(q *request, times int64) {
		if len(q.key) > 0 { // a request that was refused unread has none
			used[q.Client] = append(used[q.Client], weightedKey{q.key, times * q.cost()})
		}
	})
	busiest := map[*fair.Ledger]string{}
	for client, keys := range used {
		quoted := strconv.Quote(busiestPrefix(keys))
		busiest[client] = quoted[1 : len(quoted)-1]
	}
	return busiest
}

// busiestPrefix returns the longest prefix that has more than half of the cost, or else the one that has the most. With
// the costs 3 for /a/x/1, 3 for /a/y/1 and 4 for /b/1, it is /a/.
func busiestPrefix(keys []weightedKey) string {
	query := Query{Separator: "/", Depth: busiestDepth}
	costs := map[string]int64{}
	var total int64
	var ends []int
	for _, k := range keys {
		key := string(k.key)
		ends = query.prefixEnds(ends[:0], key)
		if len(ends) == 0 {
			ends = append(ends, len(key))
		}
		for _, end := range ends {
			costs[key[:end]] += k.cost
		}
		total += k.cost
	}
	majority := total/2 + 1
	return slices.MaxFunc(slices.Collect(maps.Keys(costs)), func(a, b string) int {
		byCost := cmp.Compare(min(costs[a], majority), min(costs[b], majority))
		return cmp.Or(byCost, cmp.Compare(len(a), len(b)), cmp.Compare(b, a))
	})
}
