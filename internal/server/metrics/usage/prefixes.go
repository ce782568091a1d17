// Package usage collects what "balsa top" shows: space by key prefix, hot keys, and slow requests, which it also logs.
package usage

import (
	"strings"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/usagepb"
)

// Counts are the counters of a key or a prefix.
type Counts [7]int64

const (
	Keys = iota
	Bytes
	OldBytes // bytes that a compaction would free
	reads
	writes
	traffic // bytes of values and responses
	scanned // keys
)

func (u *Counts) add(v *Counts) {
	for i := range u {
		u[i] += v[i]
	}
}

// A prefix is reported if it has at least 1/heavyShare of the total.
const heavyShare = 1000

// heavy reports whether u has at least 1/heavyShare of the total in any counter.
func (u *Counts) heavy(total *Counts) bool {
	for i, n := range u {
		if n > 0 && n >= total[i]/heavyShare {
			return true
		}
	}
	return false
}

// Query selects keys, and says how they are split into prefixes.
type Query struct {
	Prefix, Separator string
	Depth             int
}

// prefixEnds appends the offsets at which a key's prefixes end. A prefix ends with a separator. A key without a
// separator still has a prefix if it starts with a word: user00017 has user, and web-1 has web-.
func (q *Query) prefixEnds(ends []int, key string) []int {
	for at := len(q.Prefix); len(ends) < q.Depth; {
		i := strings.Index(key[at:], q.Separator)
		if i < 0 {
			break
		}
		if at += i + len(q.Separator); i > 0 { // otherwise there is no name before this separator
			ends = append(ends, at)
		}
	}
	if word := wordLength(key[len(q.Prefix):]); len(ends) == 0 && q.Depth > 0 && word > 0 {
		ends = append(ends, len(q.Prefix)+word)
	}
	return ends
}

// wordLength returns the length of the letters at the start of a name, plus the punctuation mark after them. It is 0 if
// the name ends there, or if there are fewer than two letters, which are then treated like a digit.
func wordLength(name string) int {
	isLetter := func(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' || c >= 0x80 }
	n := 0
	for n < len(name) && isLetter(name[n]) {
		n++
	}
	switch {
	case n < 2 || n == len(name):
		return 0
	case name[n] < '0' || name[n] > '9':
		return n + 1
	}
	return n
}

// prefixes aggregates keys by prefix. The keys arrive in order, so those of one prefix are contiguous. When another
// prefix starts, the previous one's sum is final, and is kept only if it is heavy. The memory therefore does not grow
// with the number of keys.
type prefixes struct {
	Query
	total   Counts
	open    []prefix // the prefixes of the last key, each longer than the one before
	kept    []prefix
	pruneAt int // the length of kept at which prefixes that are no longer heavy are dropped
	ends    []int
}

type prefix struct {
	text   string
	isKey  bool
	counts Counts
}

// keptMin is the minimum of pruneAt.
const keptMin = 4096

func NewPrefixes(q Query) *prefixes { return &prefixes{Query: q, pruneAt: keptMin} }

// Add counts a key. Keys must have the query's prefix, and be added in ascending order.
func (p *prefixes) Add(key string, u *Counts) {
	p.total.add(u)
	p.ends = p.prefixEnds(p.ends[:0], key)
	same := 0
	for same < min(len(p.open), len(p.ends)) && p.open[same].text == key[:p.ends[same]] {
		same++
	}
	p.close(same)
	for _, end := range p.ends[same:] {
		p.open = append(p.open, prefix{text: key[:end]})
	}
	for i := range p.open {
		p.open[i].counts.add(u)
	}
	longestPrefix := len(p.Prefix)
	if len(p.ends) > 0 {
		longestPrefix = p.ends[len(p.ends)-1]
	}
	// A key that equals one of its prefixes gets no row of its own, because clients would add that to the prefix's.
	if len(p.ends) < p.Depth && len(key) > longestPrefix {
		p.keep(prefix{key, true, *u})
	}
}

// close finalizes all open prefixes except the first n.
func (p *prefixes) close(n int) {
	for _, x := range p.open[n:] {
		p.keep(x)
	}
	p.open = p.open[:n]
}

func (p *prefixes) keep(x prefix) {
	if !x.counts.heavy(&p.total) {
		return
	}
	if len(p.kept) >= p.pruneAt {
		p.prune()
		p.pruneAt = max(keptMin, 2*len(p.kept))
	}
	p.kept = append(p.kept, x)
}

// prune drops the prefixes that are no longer heavy. It first merges the parts of a word prefix, which other prefixes
// can separate.
func (p *prefixes) prune() {
	at := map[string]int{}
	n := 0
	for _, x := range p.kept {
		if i, ok := at[x.text]; ok {
			p.kept[i].counts.add(&x.counts)
			continue
		}
		if x.counts.heavy(&p.total) {
			at[x.text] = n
			p.kept[n] = x
			n++
		}
	}
	clear(p.kept[n:])
	p.kept = p.kept[:n]
}

// Result finishes the count and returns the prefixes. The uses are divided by seconds to give rates.
func (p *prefixes) Result(seconds float64) []*usagepb.Prefix {
	p.close(0)
	p.prune()
	all := make([]*usagepb.Prefix, 0, 1+len(p.kept))
	for _, x := range append([]prefix{{text: p.Prefix, counts: p.total}}, p.kept...) {
		all = append(all, &usagepb.Prefix{
			Prefix: []byte(x.text), Key: x.isKey,
			Keys: x.counts[Keys], Bytes: x.counts[Bytes], OldBytes: x.counts[OldBytes],
			Reads: float64(x.counts[reads]) / seconds, Writes: float64(x.counts[writes]) / seconds,
			Traffic: float64(x.counts[traffic]) / seconds, ScannedKeys: float64(x.counts[scanned]) / seconds,
		})
	}
	return all
}
