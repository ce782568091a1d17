package session

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/uvarint"
	"github.com/balsa-raft/balsa/raft"
)

// In a snapshot the session table precedes the state machine's data:
//
//	magic "BLSs" | format u8 | payload length u64 | payload
//
//	payload  = number SessionsMax, OpenMax, ResponsesMax, ResponseBytesMax, number of sessions, that many sessions
//	session  = number id, number wanted, number of responses, that many responses
//	response = number serial, number index, state byte; with state 1 also number of bytes, bytes
//
// If the command version is above 1, the format is 2, and the payload ends with that version. Otherwise the format is
// 1.
//
// A number is an unsigned varint in its shortest form. The least recently used session comes first. A response's serial
// is a delta from the previous one's, and the first one's from wanted. The snapshot's checksums cover all of it.

const (
	Magic          = "BLSs"
	firstFormat    = 1
	versionFormat  = 2
	TableHeadBytes = len(Magic) + 1 + 8
)

// Pinned is a point-in-time copy of a table.
type Pinned struct {
	limits   Limits
	sessions []pinnedSession
	version  uint32
}

type pinnedSession struct {
	id        raft.Index
	wanted    uint64
	responses []Response
}

// Pin copies the table. The bytes of the responses are shared, because they never change.
func (t *Table) Pin() Pinned {
	p := Pinned{limits: t.limits, sessions: make([]pinnedSession, 0, len(t.byID)), version: t.version}
	responses := make([]Response, 0, t.responses)
	for s := t.oldest; s != nil; s = s.newer {
		first := len(responses)
		for _, a := range s.responses {
			responses = append(responses, *a)
		}
		own := responses[first:len(responses):len(responses)]
		p.sessions = append(p.sessions, pinnedSession{id: s.id, wanted: s.wanted, responses: own})
	}
	return p
}

// Encode returns the table as a snapshot stores it.
func (p Pinned) Encode() []byte {
	b := append([]byte(Magic), firstFormat)
	b = binary.LittleEndian.AppendUint64(b, 0)
	b = binary.AppendUvarint(b, uint64(p.limits.SessionsMax))
	b = binary.AppendUvarint(b, uint64(p.limits.OpenMax))
	b = binary.AppendUvarint(b, uint64(p.limits.ResponsesMax))
	b = binary.AppendUvarint(b, p.limits.ResponseBytesMax)
	b = binary.AppendUvarint(b, uint64(len(p.sessions)))
	for _, s := range p.sessions {
		b = binary.AppendUvarint(b, uint64(s.id))
		b = binary.AppendUvarint(b, s.wanted)
		b = binary.AppendUvarint(b, uint64(len(s.responses)))
		before := s.wanted
		for i := range s.responses {
			a := &s.responses[i]
			b = binary.AppendUvarint(b, a.serial-before)
			b = binary.AppendUvarint(b, uint64(a.index))
			b = append(b, byte(a.state))
			if a.state == responseKept {
				b = binary.AppendUvarint(b, uint64(len(a.bytes)))
				b = append(b, a.bytes...)
			}
			before = a.serial
		}
	}
	if p.version > 1 {
		b[len(Magic)] = versionFormat
		b = binary.AppendUvarint(b, uint64(p.version))
	}
	binary.LittleEndian.PutUint64(b[TableHeadBytes-8:], uint64(len(b)-TableHeadBytes))
	return b
}

// Read consumes the table at the front of a snapshot, and returns its payload.
func Read(r io.Reader) ([]byte, error) {
	var head [TableHeadBytes]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, fmt.Errorf("session table: %w", err)
	}
	if string(head[:len(Magic)]) != Magic {
		return nil, errors.New("the session table is missing")
	}
	if f := head[len(Magic)]; f != firstFormat && f != versionFormat {
		return nil, fmt.Errorf("the session table has format %d, which this version does not support", f)
	}
	length := binary.LittleEndian.Uint64(head[TableHeadBytes-8:])
	if length > 1<<62 {
		return nil, fmt.Errorf("invalid session table length of %d bytes", length)
	}
	var b bytes.Buffer // grows as data arrives, so that a corrupt length cannot cause a huge allocation
	if _, err := io.CopyN(&b, r, int64(length)); err != nil {
		return nil, fmt.Errorf("session table, after %d of %d bytes: %w", b.Len(), length, err)
	}
	return b.Bytes(), nil
}

// Equal reports whether two payloads are equal except for responses that one of them has lost. How long a response is
// stored depends on the member's batch sizes, and no decision depends on that.
func Equal(a, b []byte) bool {
	s, errS := Decode(a)
	t, errT := Decode(b)
	if errS != nil || errT != nil || len(s.byID) != len(t.byID) {
		return false
	}
	for of := s.oldest; of != nil; of = of.newer {
		in := t.byID[of.id]
		if in == nil || len(in.responses) != len(of.responses) {
			return false
		}
		for i, a := range of.responses {
			if o := in.responses[i]; a.state == responseLost || o.state == responseLost {
				a.Lose()
				o.Lose()
			}
		}
	}
	return bytes.Equal(s.Pin().Encode(), t.Pin().Encode())
}

// Decode makes a table from a payload. The responses alias b.
func Decode(b []byte) (Table, error) {
	d := decoder{uvarint.Reader{Rest: b}}
	t := NewTable()
	t.limits = Limits{
		SessionsMax:      uint32(d.Number(1<<32 - 1)),
		OpenMax:          uint32(d.Number(1<<32 - 1)),
		ResponsesMax:     uint32(d.Number(1<<32 - 1)),
		ResponseBytesMax: d.Number(1<<64 - 1),
	}
	const sessionBytesMin = 3
	n := d.Count(sessionBytesMin)
	if uint64(n) > max(1, uint64(t.limits.SessionsMax)) {
		d.Fail("%d sessions exceed the limit of %d", n, t.limits.SessionsMax)
	}
	for range n {
		s := d.session()
		if d.Err == nil && (s.id == 0 || t.byID[s.id] != nil) {
			d.Fail("invalid or duplicate session %d", s.id)
		}
		if d.Err != nil {
			break
		}
		t.add(s)
		t.responses += len(s.responses)
		for _, a := range s.responses {
			if a.state == responseKept {
				t.bytes += uint64(len(a.bytes))
				t.order = append(t.order, a)
			}
		}
	}
	if d.Err == nil && len(d.Rest) > 0 && d.Rest[0] > 1 {
		t.version = uint32(d.Number(1<<32 - 1))
	}
	if d.Err == nil && len(d.Rest) > 0 {
		d.Fail("%d trailing bytes", len(d.Rest))
	}
	if d.Err != nil {
		return Table{}, fmt.Errorf("session table: %w", d.Err)
	}
	slices.SortFunc(t.order, func(a, b *Response) int { return cmp.Compare(a.index, b.index) })
	return t, nil
}

type decoder struct{ uvarint.Reader }

func (d *decoder) session() *session {
	s := &session{id: raft.Index(d.Number(1<<64 - 1)), wanted: d.Number(1<<64 - 1)}
	const responseBytesMin = 3
	n := d.Count(responseBytesMin)
	s.responses = make([]*Response, 0, n)
	serial := s.wanted
	for i := range n {
		delta := d.Number(1<<64 - 1)
		a := &Response{serial: serial + delta, index: raft.Index(d.Number(1<<64 - 1))}
		if a.serial < serial || delta == 0 && i > 0 || a.index == 0 {
			d.Fail("response %d at entry %d follows %d", a.serial, a.index, serial)
		}
		serial = a.serial
		d.response(a)
		if d.Err != nil {
			return s
		}
		s.responses = append(s.responses, a)
	}
	return s
}

func (d *decoder) response(a *Response) {
	if d.Err != nil || len(d.Rest) == 0 {
		d.Fail("response %d ends before its state", a.serial)
		return
	}
	a.state, d.Rest = responseState(d.Rest[0]), d.Rest[1:]
	switch a.state {
	case responseNone, responseLost:
	case responseKept:
		n := d.Count(1)
		a.bytes, d.Rest = d.Rest[:n:n], d.Rest[n:]
	default:
		d.Fail("response %d has state %d, which this version does not support", a.serial, a.state)
	}
}
