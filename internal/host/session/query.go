package session

import (
	"encoding/binary"

	"github.com/balsa-raft/balsa/internal/base/uvarint"
	"github.com/balsa-raft/balsa/raft"
)

// Members ask each other for lost responses in the payload of a raft.Digests, whose unknown formats all releases drop:
//
//	query = format byte 2, number session, number serial, record
//	reply = format byte 3, number session, number serial, record
//
// The record of a query is a lost response. So is that of a reply, if its sender does not have the response.
const (
	queryFormat = 2
	replyFormat = 3
)

// Message is a query for a response, or the reply to one.
type Message struct {
	Key      Key
	IsReply  bool
	Response *Response // nil is encoded as a lost one
}

// IsMessage reports whether the payload of a raft.Digests is for DecodeMessage.
func IsMessage(b []byte) bool { return len(b) > 0 && (b[0] == queryFormat || b[0] == replyFormat) }

// Encode returns the payload of m.
func (m Message) Encode() []byte {
	b := []byte{queryFormat}
	if m.IsReply {
		b[0] = replyFormat
	}
	b = binary.AppendUvarint(b, uint64(m.Key.Session))
	b = binary.AppendUvarint(b, m.Key.Serial)
	if m.Response == nil {
		m.Response = &Response{state: responseLost}
	}
	return m.Response.AppendRecord(b, m.Key.Index)
}

// DecodeMessage decodes a payload. The response aliases b.
func DecodeMessage(b []byte) (m Message, ok bool) {
	if !IsMessage(b) {
		return m, false
	}
	d := uvarint.Reader{Rest: b[1:]}
	m.Key.Session = raft.Index(d.Number(1<<64 - 1))
	m.Key.Serial = d.Number(1<<64 - 1)
	a, err := DecodeRecord(d.Rest)
	if d.Err != nil || err != nil {
		return m, false
	}
	m.Key.Index, m.Response = a.index, a
	m.IsReply = b[0] == replyFormat
	return m, true
}
