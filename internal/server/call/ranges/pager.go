// Package ranges encodes a range while it is read from the store, at a pinned revision. So a response is in memory
// once, instead of as store records, as messages and as bytes.
package ranges

import (
	"bytes"
	"cmp"
	"context"
	"math"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/store/keyvalue"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

const (
	// SmallResponseBytes is the size up to which a response needs no reservation.
	SmallResponseBytes = 4 << 10
	// PageBytes is the size up to which a response does not wait for its client's other responses.
	PageBytes = 32 << 10
	// stepKeysMin is how many keys a step encodes, however large they are. The key at which it stops is read again.
	stepKeysMin = 16
)

// Pager reads a range in steps. For a request in key order, the steps together equal the result of Range.
type Pager struct {
	Revision int64 // the store's revision at the start
	cursor

	ctx       context.Context // the call's context
	store     pinner
	pinned    *kv.Pinned
	nextBytes int // the encoded size of the key at which Read has stopped
}

// cursor is a position in a range.
type cursor struct {
	Ended bool
	More  bool // there are more keys than the client wants

	rest   kv.RangeRequest // the unread part of the range
	wanted int64           // how many more keys the client wants
	seen   int64           // keys scanned so far, including those that the filters exclude
}

// InKeyOrder reports whether a request is for a range in key order. Any other order needs all keys at once.
func InKeyOrder(r *kv.RangeRequest) bool {
	return len(r.RangeEnd) > 0 && !r.CountOnly && r.SortTarget == kv.SortByKey && r.SortOrder != kv.SortDescend
}

// NewPager pins the revision of a request in key order. The caller must call Unpin.
func NewPager(ctx context.Context, s pinner, r kv.RangeRequest) (*Pager, error) {
	pinned, err := s.Pin(r.Revision)
	if err != nil {
		return nil, err
	}
	if r.Revision <= 0 {
		r.Revision = pinned.Current
	}
	if r.Limit <= 0 {
		r.Limit = math.MaxInt64
	}
	return &Pager{
		Revision: pinned.Current, cursor: cursor{rest: r, wanted: r.Limit},
		ctx: ctx, store: s, pinned: pinned,
	}, nil
}

// Unpin releases the revision. It is idempotent.
func (p *Pager) Unpin() { p.pinned.Close() }

// Pause calls wait, which may block, and releases the revision if ctx ends meanwhile. It then fails with
// kv.ErrCompacted if a compaction has passed the revision.
func (p *Pager) Pause(ctx context.Context, wait func() error) error {
	keepPinned := context.AfterFunc(ctx, p.pinned.Close)
	err := wait()
	if keepPinned() || err != nil {
		return err
	}
	pinned, err := p.store.Pin(p.rest.Revision)
	if err == nil {
		p.pinned = pinned
	}
	return err
}

// NextPartBytes returns the memory with which an empty response makes progress. That is the capacity of a part,
// which can exceed the size of its field.
func (p *Pager) NextPartBytes() int64 {
	return grpcmem.Layout{}.Growth(max(grpcmem.PartBytes, p.nextBytes))
}

// Read adds keys to out until the range ends, or until mayGrow rejects the bytes of another part. A nil mayGrow accepts
// all. Read does not wait for memory, and may be called again after a *budget.Error.
func (p *Pager) Read(out *Response, mayGrow func(bytes int64) bool) (err error) {
	for full := false; !p.Ended && !full && err == nil; {
		full, err = p.readStep(out, mayGrow)
	}
	return err
}

func (p *Pager) readStep(out *Response, mayGrow func(bytes int64) bool) (full bool, err error) {
	account, enoughBytes, enoughKeys := budget.Of(p.ctx), out.Bytes()+grpcmem.PartBytes, out.Keys+stepKeysMin
	var notCharged error
	p.pace(kv.Pacing{IsLong: p.seen > 0, Sends: true}) // a small range must not wait for the large ones
	err = p.step(p.pinned, !p.rest.KeysOnly, func(key []byte, v *kv.Stored) bool {
		p.nextBytes = p.fieldBytes(key, v)
		if growth := out.KVs.Layout().Growth(p.nextBytes); growth > 0 {
			full = mayGrow != nil && !mayGrow(growth)
			if full || out.Bytes() >= enoughBytes && out.Keys >= enoughKeys {
				return false
			}
		}
		b, err := out.KVs.Grow(account, p.nextBytes)
		if err != nil {
			notCharged = err
			return false
		}
		*b = keyvalue.AppendField(*b, kvsField, key, &v.Version)
		out.Keys++
		return true
	})
	return full, cmp.Or(err, notCharged)
}

// Measure returns the layout that out will have at the end, or one of more than bytesMax. It scans the unread keys
// without their values.
func (p *Pager) Measure(out *Response, bytesMax int64) (grpcmem.Layout, error) {
	ahead, layout := p.cursor, out.KVs.Layout()
	if ahead.Ended || layout.Bytes > bytesMax {
		return layout, nil
	}
	p.pace(kv.Pacing{})
	err := ahead.step(p.pinned, false, func(key []byte, v *kv.Stored) bool {
		layout = layout.With(p.fieldBytes(key, v))
		return layout.Bytes <= bytesMax
	})
	return layout, err
}

// Count returns the key count of the whole range, once the pager has ended.
func (p *Pager) Count() (int64, error) {
	if !p.More {
		return p.seen, nil
	}
	p.pace(kv.Pacing{})
	unread, err := p.pinned.Count(p.rest.Key, p.rest.RangeEnd)
	return p.seen + unread, err
}

// pace sets how the next read of the store waits for scan slots.
func (p *Pager) pace(pacing kv.Pacing) {
	pacing.Call = p.ctx
	p.pinned.Pacing = pacing
}

// fieldBytes returns the encoded size of a key, even if its value was not read.
func (p *Pager) fieldBytes(key []byte, v *kv.Stored) int {
	value := v.Length
	if p.rest.KeysOnly {
		value = 0
	}
	return keyvalue.FieldBytesFor(len(key), value, &v.Version)
}

// step calls take for the next keys that the client wants. The first key that take rejects stays unread.
func (c *cursor) step(pinned *kv.Pinned, values bool, take func(key []byte, v *kv.Stored) bool) error {
	c.Ended = true
	return pinned.Scan(c.rest.Key, c.rest.RangeEnd, values, func(key []byte, v *kv.Stored) bool {
		matches := c.rest.Accepts(&v.Version)
		c.More = matches && c.wanted == 0
		if c.More || matches && !take(key, v) {
			c.Ended, c.rest.Key = c.More, bytes.Clone(key)
			return false
		}
		if matches {
			c.wanted--
		}
		c.seen++
		return true
	})
}

// pinner is the store. Pin keeps a revision readable over several reads.
type pinner interface {
	Pin(revision int64) (*kv.Pinned, error)
}
