package writes

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/server/call/ranges"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// The scan limit (fair.RescansMax) is checked with a sweep line over the ranges of a transaction. An operation is one
// of:
//
//   - A scan, which may visit every key of its range, also the deleted ones.
//   - A page: a count, or a read with a limit in key order, of the current keys. The disk counts without a scan, and
//     skips the keys that earlier commands have deleted. But a page steps over the transaction's own changes.

// unweighedPageKeys is how many keys all pages together may cost by their limits, without a look at the store.
const unweighedPageKeys = 128 * 2 * fair.CountKeys

// overlap counts the operations whose ranges have a key.
type overlap struct {
	scans, pages int64
	// Of the scans, those that read values, those that return or sort keys, and those that delete.
	values, collects, deletes int64
}

func (o *overlap) add(p overlap, sign int64) {
	o.scans, o.pages, o.values = o.scans+sign*p.scans, o.pages+sign*p.pages, o.values+sign*p.values
	o.collects, o.deletes = o.collects+sign*p.collects, o.deletes+sign*p.deletes
}

func beyondFree(operations int64) int64 { return max(0, operations-fair.FreeScans) }

// keyVisits returns how often a key of the store is charged.
func (o *overlap) keyVisits() int64 {
	scans := o.scans
	if o.deletes > 0 {
		scans += o.pages
	}
	return beyondFree(scans) + beyondFree(o.collects)
}

// costOf returns the charge for a key with the given lengths.
func (o *overlap) costOf(key int, value int64) int64 {
	return o.keyVisits()*int64(1+key/fair.BytesPerKey) + beyondFree(o.values)*(value/fair.BytesPerKey)
}

// edgeKind orders the edges at one key.
type edgeKind int

const (
	endEdge edgeKind = iota
	startEdge
	putEdge
	deleteEdge // of one key
)

// edge is the start or the end of a range, or a change of one key.
type edge struct {
	key   string
	kind  edgeKind
	of    overlap          // the range's share
	page  *kv.RangeRequest // if it is one's start
	value int64            // the length of a put's
}

// sweep holds the edges of a transaction.
type sweep struct {
	edges  []edge
	ranges int
}

// checkRescans rejects a transaction that would scan the same keys too many times. It reads no key unless more than
// fair.FreeScans operations overlap.
func (s *Proposer) checkRescans(ctx context.Context, t *kv.TxnRequest) error {
	var w sweep
	if w.walk(t, false); w.ranges <= fair.FreeScans {
		return nil
	}
	w.walk(t, true)
	slices.SortFunc(w.edges, func(a, b edge) int { return cmp.Or(cmp.Compare(a.key, b.key), int(a.kind-b.kind)) })
	turns := weighing{ctx: ctx, store: s.Store}
	defer turns.slot.End()
	turns.addPages(turns.addEdges(w.edges))
	if turns.total > fair.RescansMax {
		return status.Errorf(codes.ResourceExhausted, "balsa: scan limit: the compares, ranges and deletes of this "+
			"transaction overlap, and would scan more than %d keys again while other writes wait: nothing was "+
			"written, use fewer or narrower ranges", fair.RescansMax)
	}
	return etcdapi.ContextError(ctx)
}

// weighing adds up the rescans of a transaction. It calls Store.Weigh in turns with other scans.
type weighing struct {
	ctx   context.Context
	store part.Store
	slot  fair.Scan
	keys  int64 // since the last turn
	total int64
}

func (w *weighing) continues() bool { return w.total <= fair.RescansMax && w.ctx.Err() == nil }

// addEdges charges all keys at which too many ranges overlap. It returns the pages that start at such a key.
func (w *weighing) addEdges(edges []edge) (pages []*kv.RangeRequest) {
	var o overlap
	for i := 0; i < len(edges) && w.total <= fair.RescansMax; i++ {
		e := &edges[i]
		switch e.kind {
		case endEdge:
			o.add(e.of, -1)
		case startEdge:
			o.add(e.of, 1)
		case putEdge:
			w.total += o.costOf(len(e.key), e.value) + o.pages/fair.ChangesPerKey
		case deleteEdge:
			w.total += beyondFree(o.pages)
		}
		if e.page != nil && o.pages > fair.FreeScans {
			pages = append(pages, e.page)
		}
		end := ""
		if i+1 < len(edges) {
			end = edges[i+1].key
		}
		for from := e.key; from != end && from != "" && o.keyVisits() > 0 && w.continues(); {
			from = w.step(from, end, func(k kv.Weight) { w.total += o.costOf(len(k.Key), k.Bytes-k.Old) })
		}
	}
	return pages
}

// addPages charges each page for its count, and for the keys that it collects.
func (w *weighing) addPages(pages []*kv.RangeRequest) {
	most := int64(0)
	for _, r := range pages {
		most += fair.CountKeys + 2*collected(r)
	}
	if most <= unweighedPageKeys {
		return
	}
	type page struct {
		from, end string
		keys      int64
	}
	costs := map[page]int64{}
	for i := 0; i < len(pages) && w.continues(); i++ {
		p := page{string(pages[i].Key), string(pages[i].RangeEnd), collected(pages[i])}
		if cost, ok := costs[p]; ok {
			w.total += cost
			continue
		}
		before := w.total
		w.addPage(p.from, p.end, p.keys)
		costs[p] = w.total - before
	}
}

// collected returns the most keys that a page reads. One beyond its limit tells whether there are more.
func collected(r *kv.RangeRequest) int64 {
	if r.CountOnly {
		return 0
	}
	return min(r.Limit, fair.RescansMax) + 1
}

// addPage charges at least one step, which is as long as a count.
func (w *weighing) addPage(from, end string, keys int64) {
	if end == "\x00" {
		end = ""
	}
	for more := true; more; more = from != "" && keys > 0 && w.continues() {
		from = w.step(from, end, func(k kv.Weight) {
			w.total += int64(1 + len(k.Key)/fair.BytesPerKey)
			if keys > 0 {
				keys, w.total = keys-1, w.total+1+(k.Bytes-k.Old)/fair.BytesPerKey
			}
		})
	}
}

// step visits the next keys of a range, and returns where it continues, or "".
func (w *weighing) step(from, end string, visit func(kv.Weight)) (next string) {
	if w.keys >= fair.FreeKeys {
		account := budget.Of(w.ctx)
		w.slot.Client = account.Client()
		if w.slot.Next(w.ctx, account.Scanned()) != nil {
			return ""
		}
		account.CountScanned(w.keys)
		w.keys = 0
	}
	return w.store.Weigh(from, end, fair.FreeKeys, func(k kv.Weight) {
		w.keys++
		visit(k)
	})
}

// walk counts the operations that scan, in both branches. With record it adds their edges, and those of changes.
func (w *sweep) walk(t *kv.TxnRequest, record bool) {
	if t == nil {
		return
	}
	for i := range t.Compare {
		c := &t.Compare[i]
		w.add(c.Key, c.RangeEnd, edge{of: overlap{scans: 1, values: oneIf(c.Target == kv.CompareValue)}}, record)
	}
	for _, ops := range [...][]kv.Op{t.Success, t.Failure} {
		for _, op := range ops {
			switch r, d := op.Range, op.DeleteRange; {
			case r != nil && len(r.RangeEnd) > 0:
				w.add(r.Key, r.RangeEnd, w.startOf(r), record)
			case d != nil && len(d.RangeEnd) > 0:
				w.add(d.Key, d.RangeEnd, edge{of: overlap{scans: 1, deletes: 1}}, record)
			case d != nil && record:
				w.edges = append(w.edges, edge{key: string(d.Key), kind: deleteEdge})
			case op.Put != nil && record:
				w.edges = append(w.edges, edge{key: string(op.Put.Key), kind: putEdge, value: int64(len(op.Put.Value))})
			default:
				w.walk(op.Txn, record)
			}
		}
	}
}

// startOf classifies the read of a range.
func (w *sweep) startOf(r *kv.RangeRequest) edge {
	stopsEarly := r.CountOnly || r.Limit > 0 && ranges.InKeyOrder(r) && !r.HasFilters()
	switch {
	case stopsEarly && r.Revision <= 0:
		return edge{of: overlap{pages: 1}, page: r}
	case r.CountOnly:
		return edge{of: overlap{scans: 1}}
	}
	values := !r.KeysOnly || r.SortTarget == kv.SortByValue
	return edge{of: overlap{scans: 1, values: oneIf(values), collects: oneIf(r.Limit <= 0 || !ranges.InKeyOrder(r))}}
}

func oneIf(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// add adds a range, whose first edge lacks only its key and kind.
func (w *sweep) add(key, rangeEnd []byte, start edge, record bool) {
	if len(rangeEnd) == 0 && start.of.values == 0 {
		return // one lookup
	}
	if w.ranges++; !record {
		return
	}
	start.key, start.kind = string(key), startEdge
	end := string(rangeEnd)
	switch {
	case end == "\x00":
		w.edges = append(w.edges, start)
		return
	case end == "":
		end = start.key + "\x00"
	case end <= start.key:
		return
	}
	w.edges = append(w.edges, start, edge{key: end, kind: endEdge, of: start.of})
}
