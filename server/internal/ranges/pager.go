// Package ranges reads large ranges page by page and encodes them incrementally, so that a response is in memory only
// once.
package ranges

import (
	"bytes"
	"context"
	"math"

	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
)

// Pager reads a range page by page at one revision. For a request in key order, the pages together equal the result of
// Range.
type Pager struct {
	ctx     context.Context // the call's context
	charged int64           // bytes charged to the call's account for the pages in memory
	store   raftnode.Store
	Request kv.RangeRequest // the remainder of the range
	Wanted  int64           // how many more keys the client wants
	More    bool            // there are more keys than the client wants
	Ended   bool
	Unread  bool // the range continues after the last page
	// Revision is the store's revision when the first page was read. All pages are read at it, unless the request
	// specifies another.
	Revision int64
	Seen     int64 // keys scanned so far, including those that the filters exclude
}

// InKeyOrder reports whether a request is for a range in key order. Any other order needs all keys at once.
func InKeyOrder(r *kv.RangeRequest) bool {
	return len(r.RangeEnd) > 0 && !r.CountOnly && r.SortTarget == kv.SortByKey && r.SortOrder != kv.SortDescend
}

// NewPager returns a pager for a request that is InKeyOrder.
func NewPager(ctx context.Context, s raftnode.Store, r kv.RangeRequest) *Pager {
	p := &Pager{ctx: ctx, store: s, Request: r, Wanted: r.Limit}
	if r.Limit <= 0 {
		p.Wanted = math.MaxInt64
	}
	return p
}

// Next returns about bytesMax of keys. It returns none only at the end.
func (p *Pager) Next(bytesMax int) ([]kv.KeyValue, error) {
	for !p.Ended {
		before := *p
		kvs, err := p.page(bytesMax)
		need := memoryFor(kvs)
		if err != nil || p.covers(need) {
			return kvs, err
		}
		if p.Unread {
			need *= 2 // the next page is read while this one is in memory
		}
		account, due := memory.Of(p.ctx), need-p.charged
		if account.Take(due) == nil {
			p.charged = need
			return kvs, nil
		}
		// Drop the page and read it again. Otherwise the waiting calls would hold the memory that the budget denied
		// them.
		*p = before
		if err := account.Await(p.ctx, due); err != nil {
			return nil, err
		}
		p.charged = need
	}
	return nil, nil
}

func (p *Pager) covers(bytes int64) bool { return bytes <= max(p.charged, SmallResponseBytes) }

func memoryFor(kvs []kv.KeyValue) int64 { return int64(SpaceFor(kvs) + len(kvs)*keyInPageBytes) }

// page copies the next keys until they take bytesMax, but at least one.
func (p *Pager) page(bytesMax int) (kvs []kv.KeyValue, err error) {
	err = p.scan(func(key []byte, v *kv.Version) bool {
		if len(kvs) > 0 && bytesMax <= 0 {
			return false
		}
		kvs, bytesMax = append(kvs, copyOf(key, v)), bytesMax-len(key)-len(v.Value)-keyOverheadBytes
		return true
	})
	return kvs, err
}

func copyOf(key []byte, v *kv.Version) kv.KeyValue {
	both := bytes.Join([][]byte{key, v.Value}, nil)
	return kv.KeyValue{
		Key: both[:len(key):len(key)], Value: both[len(key):], CreateRevision: v.CreateRevision,
		ModRevision: v.ModRevision, Version: v.Version, Lease: v.Lease,
	}
}

// scan calls take for the next keys that the client wants. The first key that take rejects stays unread.
func (p *Pager) scan(take func(key []byte, v *kv.Version) bool) error {
	p.Unread = false
	revision, err := p.store.Scan(p.Request, func(key []byte, v *kv.Version) bool {
		if accepts(&p.Request, v) {
			if p.More = p.Wanted == 0; p.More || !take(key, v) {
				p.Unread, p.Request.Key = true, bytes.Clone(key)
				return false
			}
			p.Wanted--
		}
		p.Seen++
		return true
	})
	if p.Ended = p.More || !p.Unread; p.Revision == 0 {
		if p.Revision = revision; p.Request.Revision <= 0 {
			p.Request.Revision = revision
		}
	}
	return err
}

// keyInPageBytes is the per-key memory of a page as a kv.KeyValue and as a message, in addition to SpaceFor.
const keyInPageBytes = 240

func HasFilters(r *kv.RangeRequest) bool {
	return r.MinModRevision != 0 || r.MaxModRevision != 0 || r.MinCreateRevision != 0 || r.MaxCreateRevision != 0
}

// accepts reports whether a key passes the filters.
func accepts(r *kv.RangeRequest, k *kv.Version) bool {
	within := func(n, lower, upper int64) bool { return (lower == 0 || n >= lower) && (upper == 0 || n <= upper) }
	return within(k.ModRevision, r.MinModRevision, r.MaxModRevision) &&
		within(k.CreateRevision, r.MinCreateRevision, r.MaxCreateRevision)
}

// SmallResponseBytes is the size up to which a response needs no reservation.
const SmallResponseBytes = 4 << 10
