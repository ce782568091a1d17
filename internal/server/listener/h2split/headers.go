package h2split

import (
	"bytes"
	"slices"
	"strings"

	"golang.org/x/net/http2/hpack"

	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
)

// keptFields is the capacity for fields that a connection keeps between requests.
const keptFields = 32

// headers decodes the header blocks of a client.
type headers struct {
	decoder *hpack.Decoder
	fields  []hpack.HeaderField
	bytes   int64 // as HTTP/2 counts them
	// isForGRPC is set for a gRPC call, and for oversized headers, which grpc-go rejects. fields is then incomplete.
	isForGRPC bool
}

func (h *headers) init() { h.decoder = hpack.NewDecoder(defaultTableBytes, h.add) }

// decode sets the other fields of h, until reset.
func (h *headers) decode(block []byte) error {
	h.decoder.SetEmitEnabled(true)
	if _, err := h.decoder.Write(block); err != nil {
		return err
	}
	return h.decoder.Close()
}

func (h *headers) add(f hpack.HeaderField) {
	h.fields, h.bytes = append(h.fields, f), h.bytes+int64(f.Size())
	isGRPC := f.Name == "content-type" && strings.HasPrefix(f.Value, "application/grpc")
	if isGRPC || h.bytes > grpcmem.HeaderBytesMax {
		h.isForGRPC = true
		h.decoder.SetEmitEnabled(false)
	}
}

func (h *headers) reset() {
	clear(h.fields)
	h.fields, h.bytes, h.isForGRPC = h.fields[:0], 0, false
	if cap(h.fields) > keptFields {
		h.fields = nil
	}
}

// encode returns the fields as a block that needs no dynamic table.
func (h *headers) encode() []byte {
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for _, f := range h.fields {
		f.Sensitive = true
		encoder.WriteField(f) // a bytes.Buffer does not fail
	}
	return block.Bytes()
}

// appendIgnored appends a header block that only updates grpc-go's HPACK table. A field with an upper-case name makes
// it reset the stream. Without that it would respond, with headers that the client's table would miss.
func appendIgnored(b, block []byte) []byte {
	return appendHeaders(b, 0, grpcmem.UnusedStream, append(slices.Clip(block), "\x00\x01X\x00"...))
}

// withTableSize replaces the table size update with which net/http starts its first block. That sets the size to 0, and
// would evict grpc-go's entries. But a client that has lowered the size demands an update (RFC 7541, section 4.2).
// Any block may be the first after that, so each gets one.
func withTableSize(block []byte, size uint32) []byte {
	block = bytes.TrimPrefix(block, []byte{0x20})
	if size == defaultTableBytes {
		return block
	}
	var update bytes.Buffer
	encoder := hpack.NewEncoder(&update)
	encoder.SetMaxDynamicTableSize(size)
	encoder.WriteField(hpack.HeaderField{Name: ":status", Value: "200"}) // one byte, which the update precedes
	return append(update.Bytes()[:update.Len()-1], block...)
}
