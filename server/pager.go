package server

import (
	"context"
	"math"
	"slices"

	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/kv"
)

// pager reads a range part by part, as of one revision. All parts together have what Range has, if the answer is in the
// order of the keys.
type pager struct {
	ctx     context.Context // of the call
	charged int64           // to the call's account, for the pages that are in memory
	store   store
	request kv.RangeRequest // what is left of the range
	wanted  int64           // how many more keys the client wants
	more    bool            // there are more keys than the client wants
	ended   bool
	unread  bool // the range goes on after the last page
	// revision is the store's when the first page was read. All pages are as of it, unless the request names another.
	revision int64
	seen     int64 // how many keys the pages had so far, with those that the filters leave out
}

// inOrder reports whether a request is for several keys in their order. Any other order needs all keys at once.
func inOrder(r *kv.RangeRequest) bool {
	return len(r.RangeEnd) > 0 && !r.CountOnly && r.SortTarget == kv.SortByKey && r.SortOrder != kv.SortDescend
}

// newPager returns a pager for a request that is inOrder.
func newPager(ctx context.Context, s store, r kv.RangeRequest) *pager {
	p := &pager{ctx: ctx, store: s, request: r, wanted: r.Limit}
	if r.Limit <= 0 {
		p.wanted = math.MaxInt64
	}
	return p
}

// next returns the next keys, of about so many bytes. It returns none only at the end.
func (p *pager) next(bytesMax int) (kvs []kv.KeyValue, err error) {
	for len(kvs) == 0 && !p.ended {
		if kvs, err = p.page(bytesMax); err != nil {
			return nil, err
		}
	}
	return kvs, nil
}

func (p *pager) page(bytesMax int) ([]kv.KeyValue, error) {
	p.request.Limit = 0
	if !filters(&p.request) { // with filters, more keys have to be seen than are wanted
		p.request.Limit = p.wanted
	}
	page, err := p.read(bytesMax)
	if err != nil {
		return nil, err
	}
	p.seen += page.Count
	if p.revision == 0 {
		p.revision = page.Revision
		if p.request.Revision <= 0 {
			p.request.Revision = page.Revision
		}
	}
	if p.unread = page.More; page.More {
		last := page.KVs[len(page.KVs)-1].Key
		p.request.Key = append(last[:len(last):len(last)], 0)
	}
	kvs := page.KVs
	if filters(&p.request) {
		kvs = slices.DeleteFunc(kvs, func(k kv.KeyValue) bool { return !accepts(&p.request, &k) })
		if p.more = int64(len(kvs)) > p.wanted; p.more {
			kvs = kvs[:p.wanted]
		}
		p.ended = p.more || !page.More
	} else {
		p.more = page.More && int64(len(kvs)) == p.wanted
		p.ended = p.more || !page.More
	}
	p.wanted -= int64(len(kvs))
	return kvs, nil
}

// read reads the next page, and charges it if it is larger than those before.
func (p *pager) read(bytesMax int) (kv.RangeResponse, error) {
	for {
		page, err := p.store.Page(p.request, bytesMax)
		need := int64(spaceFor(page.KVs) + len(page.KVs)*keyInPageBytes)
		if err != nil || need <= max(p.charged, smallResponseBytes) {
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

// keyInPageBytes is what a key of a page takes as a kv.KeyValue and as a message, besides what spaceFor counts.
const keyInPageBytes = 240

func filters(r *kv.RangeRequest) bool {
	return r.MinModRevision != 0 || r.MaxModRevision != 0 || r.MinCreateRevision != 0 || r.MaxCreateRevision != 0
}

// accepts reports whether a key passes the filters.
func accepts(r *kv.RangeRequest, k *kv.KeyValue) bool {
	within := func(n, least, most int64) bool { return (least == 0 || n >= least) && (most == 0 || n <= most) }
	return within(k.ModRevision, r.MinModRevision, r.MaxModRevision) &&
		within(k.CreateRevision, r.MinCreateRevision, r.MaxCreateRevision)
}
