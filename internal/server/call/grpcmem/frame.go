package grpcmem

import "encoding/binary"

// Constants from RFC 9113.
const (
	prefaceBytes     = 24
	frameHeaderBytes = 9
	frameBytesMax    = 16 << 10 // grpc-go accepts no larger payload

	frameData         = 0
	frameHeaders      = 1
	frameReset        = 3
	frameSettings     = 4
	frameGoAway       = 7
	frameWindowUpdate = 8
	frameContinuation = 9

	flagEndStream  = 0x1
	flagEndHeaders = 0x4
	flagPadded     = 0x8

	settingInitialWindow = 4
)

// frame is the header of an HTTP/2 frame.
type frame struct {
	length      int
	kind, flags byte
	stream      uint32
}

func parseFrame(b []byte) frame {
	return frame{
		length: int(b[0])<<16 | int(b[1])<<8 | int(b[2]), kind: b[3], flags: b[4],
		stream: binary.BigEndian.Uint32(b[5:]) &^ (1 << 31),
	}
}

func appendHeader(b []byte, f frame) []byte {
	b = append(b, byte(f.length>>16), byte(f.length>>8), byte(f.length), f.kind, f.flags)
	return binary.BigEndian.AppendUint32(b, f.stream)
}

// isContinued reports whether the next frame must be a CONTINUATION.
func (f frame) isContinued() bool {
	return (f.kind == frameHeaders || f.kind == frameContinuation) && f.flags&flagEndHeaders == 0
}

// unpadded returns the data in the payload of a DATA frame.
func (f frame) unpadded(payload []byte) []byte {
	if f.flags&flagPadded == 0 {
		return payload
	}
	if len(payload) == 0 || int(payload[0]) >= len(payload) {
		return nil // grpc-go closes the connection
	}
	return payload[1 : len(payload)-int(payload[0])]
}

// UnusedStream is a stream that no client can open.
const UnusedStream = 2

// discard makes grpc-go drop a DATA frame. If it were omitted, the client would never get its connection window back.
func discard(header []byte) { binary.BigEndian.PutUint32(header[5:], UnusedStream) }

// invalidFormat is a compression flag that makes grpc-go fail the call instead of decoding the message.
const invalidFormat = 0xff

// splitter finds the gRPC messages in the data of a stream. Each has a prefix of a flag and a length.
type splitter struct {
	prefix    [5]byte
	have      uint8  // prefix bytes received
	remaining uint32 // message bytes remaining, once the prefix is complete
}

// next consumes data up to the end of a prefix or of a message. It reports which of them it has reached.
func (s *splitter) next(data []byte) (rest []byte, prefix, end bool) {
	if int(s.have) < len(s.prefix) {
		n := copy(s.prefix[s.have:], data)
		if s.have, data = s.have+uint8(n), data[n:]; int(s.have) < len(s.prefix) {
			return data, false, false
		}
		s.remaining, prefix = s.length(), true
	} else {
		n := min(s.remaining, uint32(len(data)))
		s.remaining, data = s.remaining-n, data[n:]
	}
	if s.remaining == 0 {
		s.have = 0
	}
	return data, prefix, s.remaining == 0
}

// length and compressed describe the message whose prefix was read last.
func (s *splitter) length() uint32   { return binary.BigEndian.Uint32(s.prefix[1:]) }
func (s *splitter) compressed() bool { return s.prefix[0] != 0 }
