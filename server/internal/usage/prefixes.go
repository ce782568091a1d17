// Package usage collects what "balsa top" shows: space by key prefix, hot keys, and slow requests, which it also logs.
package usage

import (
	"strings"

	"github.com/balsa-raft/balsa/server/usagepb"
)

// Counts is what is counted for a key or a prefix.
type Counts [5]int64

const (
	Keys = iota
	Bytes
	OldBytes // bytes that a compaction would free
	reads
	writes
)

func (u *Counts) add(v *Counts) {
	for i := range u {
		u[i] += v[i]
	}
}

// heavyShare: a prefix is reported if it has at least this part of the total, one in a thousand.
const heavyShare = 1000

// heavy reports whether u has a considerable part of the total in anything that is counted.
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

// cuts appends the offsets at which a key's prefixes end. A prefix ends with a separator. A key without a separator
// still has a prefix if it starts with a word: user00017 has user, and web-1 has web-.
func (q *Query) cuts(ends []int, key string) []int {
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

// wordLength is the length of the letters at the start of a name, and of the punctuation mark after them. It
// is 0 if the name ends there, or if there are fewer than two letters: these are then as good as a digit.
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

// prefixes adds up keys by their prefixes. The keys come in their order, so all keys of a prefix come one after
// the other. When another prefix starts, the sum of the last one is known, and is kept only if it is heavy. So the
// memory for this does not grow with the number of keys.
type prefixes struct {
	Query
	total   Counts
	open    []prefix // the prefixes of the last key, each longer than the one before
	kept    []prefix
	pruneAt int // when kept has grown to this, the prefixes that have become light are thrown out
	ends    []int
}

type prefix struct {
	text  string
	isKey bool
	use   Counts
}

// keptMin is how many prefixes are kept before light ones are thrown out.
const keptMin = 4096

func NewPrefixes(q Query) *prefixes { return &prefixes{Query: q, pruneAt: keptMin} }

// Add counts a key. Keys must have the query's prefix, and be added in ascending order.
func (p *prefixes) Add(key string, u *Counts) {
	p.total.add(u)
	p.ends = p.cuts(p.ends[:0], key)
	same := 0
	for same < min(len(p.open), len(p.ends)) && p.open[same].text == key[:p.ends[same]] {
		same++
	}
	p.close(same)
	for _, end := range p.ends[same:] {
		p.open = append(p.open, prefix{text: key[:end]})
	}
	for i := range p.open {
		p.open[i].use.add(u)
	}
	if n := len(p.ends); n < p.Depth && (n == 0 || p.ends[n-1] < len(key)) {
		p.keep(prefix{key, true, *u})
	}
}

// close ends all open prefixes but the first n.
func (p *prefixes) close(n int) {
	for _, x := range p.open[n:] {
		p.keep(x)
	}
	p.open = p.open[:n]
}

func (p *prefixes) keep(x prefix) {
	if !x.use.heavy(&p.total) {
		return
	}
	if len(p.kept) >= p.pruneAt {
		p.prune()
		p.pruneAt = max(keptMin, 2*len(p.kept))
	}
	p.kept = append(p.kept, x)
}

// prune throws out what is no longer heavy. It first adds up the parts of a word: other prefixes can stand between
// them.
func (p *prefixes) prune() {
	at := map[string]int{}
	n := 0
	for _, x := range p.kept {
		if i, ok := at[x.text]; ok {
			p.kept[i].use.add(&x.use)
			continue
		}
		if x.use.heavy(&p.total) {
			at[x.text] = n
			p.kept[n] = x
			n++
		}
	}
	clear(p.kept[n:])
	p.kept = p.kept[:n]
}

// Result finishes the count and returns the prefixes. Reads and writes are divided by seconds to give rates.
func (p *prefixes) Result(seconds float64) []*usagepb.Prefix {
	p.close(0)
	p.prune()
	all := make([]*usagepb.Prefix, 0, 1+len(p.kept))
	for _, x := range append([]prefix{{text: p.Prefix, use: p.total}}, p.kept...) {
		all = append(all, &usagepb.Prefix{
			Prefix: []byte(x.text), Key: x.isKey,
			Keys: x.use[Keys], Bytes: x.use[Bytes], OldBytes: x.use[OldBytes],
			Reads: float64(x.use[reads]) / seconds, Writes: float64(x.use[writes]) / seconds,
		})
	}
	return all
}
