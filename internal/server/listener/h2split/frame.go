package h2split

import (
	"encoding/binary"
	"errors"
	"slices"

	"golang.org/x/net/http2"
)

// Constants from RFC 9113.
const (
	headerBytes        = 9
	payloadBytes       = 16 << 10 // neither server accepts or sends a larger frame
	settingBytes       = 6
	priorityBytes      = 5
	defaultWindowBytes = 1<<16 - 1
	defaultTableBytes  = 4096
	uint31             = 1<<31 - 1
)

// blockFramesMax bounds the frames of a header block. With more, the connection is closed.
const blockFramesMax = 32

var errMalformed = errors.New("h2split: malformed or oversized frame")

// frame is an encoded frame. HEADERS are followed by their CONTINUATION frames.
type frame []byte

func (f frame) length() int               { return int(f[0])<<16 | int(f[1])<<8 | int(f[2]) }
func (f frame) kind() http2.FrameType     { return http2.FrameType(f[3]) }
func (f frame) flags() http2.Flags        { return http2.Flags(f[4]) }
func (f frame) has(flag http2.Flags) bool { return f.flags().Has(flag) }
func (f frame) stream() uint32            { return binary.BigEndian.Uint32(f[5:]) & uint31 }
func (f frame) payload() []byte           { return f[headerBytes:][:f.length()] }

func (f frame) isMessagePart() bool {
	return f.kind() == http2.FrameHeaders || f.kind() == http2.FrameData
}
func (f frame) endsStream() bool { return f.isMessagePart() && f.has(http2.FlagDataEndStream) }

func (f frame) isContinued() bool {
	hasFields := f.kind() == http2.FrameHeaders || f.kind() == http2.FrameContinuation
	return hasFields && !f.has(http2.FlagHeadersEndHeaders)
}

// block returns the header block of HEADERS.
func (f frame) block() ([]byte, error) {
	block, start, padding := f.payload(), 0, 0
	if f.has(http2.FlagHeadersPadded) && len(block) > 0 {
		start, padding = 1, int(block[0])
	}
	if f.has(http2.FlagHeadersPriority) {
		start += priorityBytes
	}
	if start+padding > len(block) {
		return nil, errMalformed
	}
	block = slices.Clip(block[start : len(block)-padding])
	for next := f; next.isContinued(); {
		next = next[headerBytes+next.length():]
		if next.kind() != http2.FrameContinuation || next.stream() != f.stream() {
			return nil, errMalformed
		}
		block = append(block, next.payload()...)
	}
	return block, nil
}

// settings calls yield for each setting in a SETTINGS frame.
func (f frame) settings(yield func(http2.SettingID, uint32) bool) {
	for b := f.payload(); len(b) >= settingBytes; b = b[settingBytes:] {
		if !yield(http2.SettingID(binary.BigEndian.Uint16(b)), binary.BigEndian.Uint32(b[2:])) {
			return
		}
	}
}

func appendFrame(b []byte, kind http2.FrameType, flags http2.Flags, stream uint32, payload []byte) []byte {
	n := len(payload)
	b = append(b, byte(n>>16), byte(n>>8), byte(n), byte(kind), byte(flags))
	return append(binary.BigEndian.AppendUint32(b, stream), payload...)
}

// appendHeaders splits a header block into frames. Of the flags it keeps only END_STREAM.
func appendHeaders(b []byte, flags http2.Flags, stream uint32, block []byte) []byte {
	kind, flags := http2.FrameHeaders, flags&http2.FlagHeadersEndStream
	for ; len(block) > payloadBytes; block = block[payloadBytes:] {
		b = appendFrame(b, kind, flags, stream, block[:payloadBytes])
		kind, flags = http2.FrameContinuation, 0
	}
	return appendFrame(b, kind, flags|http2.FlagHeadersEndHeaders, stream, block)
}

func appendSetting(b []byte, id http2.SettingID, value uint32) []byte {
	setting := binary.BigEndian.AppendUint32([]byte{byte(id >> 8), byte(id)}, value)
	return appendFrame(b, http2.FrameSettings, 0, 0, setting)
}

// appendConnWindow appends a WINDOW_UPDATE for the connection. An increment of 0 would be a protocol error.
func appendConnWindow(b []byte, increment int64) []byte {
	if increment <= 0 {
		return b
	}
	var payload [4]byte
	binary.BigEndian.PutUint32(payload[:], uint32(increment))
	return appendFrame(b, http2.FrameWindowUpdate, 0, 0, payload[:])
}

func resetFrame(stream uint32, code http2.ErrCode) frame {
	return appendFrame(nil, http2.FrameRSTStream, 0, stream, binary.BigEndian.AppendUint32(nil, uint32(code)))
}

// frameBytes returns the size of the frame that b starts with. If that is more than len(b), it is a lower bound.
func frameBytes(b []byte) (n int, err error) {
	for range blockFramesMax {
		if len(b) < n+headerBytes {
			return n + headerBytes, nil
		}
		f := frame(b[n:])
		if f.length() > payloadBytes {
			break
		}
		n += headerBytes + f.length()
		if !f.isContinued() {
			return n, nil
		}
	}
	return 0, errMalformed
}

// assembler finds whole frames in bytes that are split anywhere.
type assembler struct{ partial []byte }

// feed calls handle with each frame that b completes. The frame is valid only during the call.
func (a *assembler) feed(b []byte, handle func(frame) error) error {
	b, err := a.complete(b, handle)
	for err == nil && len(b) > 0 {
		n, malformed := frameBytes(b)
		if malformed != nil || n > len(b) {
			a.partial = append(a.partial, b...)
			return malformed
		}
		b, err = b[n:], handle(b[:n])
	}
	return err
}

// complete adds to the partial frame, and returns the rest of b.
func (a *assembler) complete(b []byte, handle func(frame) error) ([]byte, error) {
	for len(a.partial) > 0 {
		n, err := frameBytes(a.partial)
		if n == len(a.partial) {
			return b, handle(a.take())
		}
		if err != nil || len(b) == 0 {
			return nil, err
		}
		more := min(n-len(a.partial), len(b))
		a.partial, b = append(a.partial, b[:more]...), b[more:]
	}
	return b, nil
}

func (a *assembler) take() frame {
	f := a.partial
	a.partial = f[:0]
	if len(f) > headerBytes+payloadBytes { // an idle connection must not keep a large header block
		a.partial = nil
	}
	return f
}
