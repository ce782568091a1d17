package session

import (
	"encoding/binary"
	"fmt"

	"github.com/balsa-raft/balsa/internal/base/uvarint"
	"github.com/balsa-raft/balsa/raft"
)

// Key identifies the response to a command that was applied.
type Key struct {
	Session raft.Index
	Serial  uint64
	Index   raft.Index // the entry at which the command was applied
}

// Find returns the response with that key, or nil.
func (t *Table) Find(k Key) *Response {
	_, a := t.Lookup(Tag{Session: k.Session, Serial: k.Serial})
	if a == nil || a.index != k.Index {
		return nil
	}
	return a
}

// Lost returns the keys of the lost responses. Those of the most recently used session come first.
func (t *Table) Lost() (keys []Key) {
	for s := t.newest; s != nil; s = s.older {
		for _, a := range s.responses {
			if a.Lost() {
				keys = append(keys, Key{Session: s.id, Serial: a.serial, Index: a.index})
			}
		}
	}
	return keys
}

// Recover replaces a lost response with a copy from elsewhere, which may be nil or lost too. It evicts no other
// response for it, because that one may be newer.
func (t *Table) Recover(k Key, found *Response) {
	a := t.Find(k)
	if a == nil || !a.Lost() || found == nil || found.index != k.Index {
		return
	}
	if t.bytes+uint64(len(found.bytes)) > t.limits.ResponseBytesMax {
		return
	}
	a.state, a.bytes = found.state, found.bytes
	t.Store(a)
}

// RecoverFrom replaces the lost responses with those that another table of the same group has.
func (t *Table) RecoverFrom(other *Table) {
	for _, k := range t.Lost() {
		t.Recover(k, other.Find(k))
	}
}

// LoseUnset marks the responses after entry i as lost, unless they have bytes. After an interrupted batch, an unset
// response would otherwise say that the state machine gave none.
func (t *Table) LoseUnset(i raft.Index) {
	for s := t.oldest; s != nil; s = s.newer {
		for _, a := range s.responses {
			if a.index > i && a.state == responseNone {
				a.Lose()
			}
		}
	}
}

// AppendRecord appends the response to the command at i, in the form in which a state machine stores it:
//
//	record = number index, state byte; with state 1 also number of bytes, bytes
func (a *Response) AppendRecord(b []byte, i raft.Index) []byte {
	b = binary.AppendUvarint(b, uint64(i))
	b = append(b, byte(a.state))
	if a.state == responseKept {
		b = binary.AppendUvarint(b, uint64(len(a.bytes)))
		b = append(b, a.bytes...)
	}
	return b
}

// DecodeRecord decodes a result of AppendRecord. The response aliases b.
func DecodeRecord(b []byte) (*Response, error) {
	d := decoder{uvarint.Reader{Rest: b}}
	a := &Response{index: raft.Index(d.Number(1<<64 - 1))}
	d.response(a)
	if len(d.Rest) > 0 {
		d.Fail("%d trailing bytes", len(d.Rest))
	}
	if d.Err != nil {
		return nil, fmt.Errorf("invalid record of a result: %w", d.Err)
	}
	return a, nil
}
