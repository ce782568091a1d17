// Package ranges reads large ranges page by page and encodes them incrementally, so that a response is in memory only
// once.
package ranges

import (
	"context"
	"math"
	"slices"

	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
)

// Pager reads a range page by page at one revision. For a request in key order, the pages together equal the result of
// Range.
type Pager struct {
	ctx     context.Context // of the call
	charged int64           // to the call's account, for the pages that are in memory
	store   raftnode.Store
	Request kv.RangeRequest // what is left of the range
	Wanted  int64           // how many more keys the client wants
	More    bool            // there are more keys than the client wants
	Ended   bool
	Unread  bool // the range continues after the last page
	// Revision is the store's when the first page was read. All pages are as of it, unless the request names another.
	Revision int64
	Seen     int64 // how many keys the pages had so far, with those that the filters leave out
}

// InKeyOrder reports whether a request is for several keys in their order. Any other order needs all keys at once.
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
func (p *Pager) Next(bytesMax int) (kvs []kv.KeyValue, err error) {
	for len(kvs) == 0 && !p.Ended {
		if kvs, err = p.page(bytesMax); err != nil {
			return nil, err
		}
	}
	return kvs, nil
}

func (p *Pager) page(bytesMax int) ([]kv.KeyValue, error) {
	p.Request.Limit = 0
	if !HasFilters(&p.Request) { // with filters, more keys have to be seen than are wanted
		p.Request.Limit = p.Wanted
	}
	page, err := p.read(bytesMax)
	if err != nil {
		return nil, err
	}
	p.Seen += page.Count
	if p.Revision == 0 {
		p.Revision = page.Revision
		if p.Request.Revision <= 0 {
			p.Request.Revision = page.Revision
		}
	}
	if p.Unread = page.More; page.More {
		last := page.KVs[len(page.KVs)-1].Key
		p.Request.Key = append(last[:len(last):len(last)], 0)
	}
	kvs := page.KVs
	if HasFilters(&p.Request) {
		kvs = slices.DeleteFunc(kvs, func(k kv.KeyValue) bool { return !accepts(&p.Request, &k) })
		if p.More = int64(len(kvs)) > p.Wanted; p.More {
			kvs = kvs[:p.Wanted]
		}
		p.Ended = p.More || !page.More
	} else {
		p.More = page.More && int64(len(kvs)) == p.Wanted
		p.Ended = p.More || !page.More
	}
	p.Wanted -= int64(len(kvs))
	return kvs, nil
}

// read reads the next page, and charges it if it is larger than those before.
func (p *Pager) read(bytesMax int) (kv.RangeResponse, error) {
	for {
		page, err := p.store.Page(p.Request, bytesMax)
		need := int64(SpaceFor(page.KVs) + len(page.KVs)*keyInPageBytes)
		if err != nil || need <= max(p.charged, SmallResponseBytes) {
			return page, err
		}
		if page.More {
			need *= 2 // the next page is read while this one is in memory
		}
		account, due := memory.Of(p.ctx), need-p.charged
		if account.Take(due) == nil {
			p.charged = need
			return page, nil
		}
		// The page is read again, because many calls that wait with one each would hold what the budget has denied.
		if err := account.Await(p.ctx, due); err != nil {
			return kv.RangeResponse{}, err
		}
		p.charged = need
	}
}

// keyInPageBytes is what a key of a page takes as a kv.KeyValue and as a message, besides what SpaceFor counts.
const keyInPageBytes = 240

func HasFilters(r *kv.RangeRequest) bool {
	return r.MinModRevision != 0 || r.MaxModRevision != 0 || r.MinCreateRevision != 0 || r.MaxCreateRevision != 0
}

// accepts reports whether a key passes the filters.
func accepts(r *kv.RangeRequest, k *kv.KeyValue) bool {
	within := func(n, least, most int64) bool { return (least == 0 || n >= least) && (most == 0 || n <= most) }
	return within(k.ModRevision, r.MinModRevision, r.MaxModRevision) &&
		within(k.CreateRevision, r.MinCreateRevision, r.MaxCreateRevision)
}

// SmallResponseBytes is up to which size a response needs no reservation.
const SmallResponseBytes = 4 << 10
