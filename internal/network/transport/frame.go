package transport

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/balsa-raft/balsa/internal/protocol/stamp"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// A frame is the unit of checksumming:
//
//	payload length u32 | crc32c u32 of the length and the payload | payload: packets x ( length u32 | packet )
//
// The checksum also covers the length, so that a run of zeros is not a valid frame. An empty frame is a keepalive.
const (
	frameHeadBytes  = 8
	packetHeadBytes = 4

	// frameBytesTarget is where the writer starts another frame. The receiver sees no packet before the end of its
	// frame. With 128 KiB, which take 10 ms at 100 Mbit/s, a catch-up would mistake that wait for a queue.
	frameBytesTarget = 16 << 10
	readBufferBytes  = 256 << 10
	// readBufferBytesMin is the size with which a read buffer starts. It grows to readBufferBytes when reads fill it.
	readBufferBytesMin = 16 << 10
	// growBytesMax bounds the allocation that a frame's length field alone can cause. Beyond it, the buffer grows as
	// bytes arrive.
	growBytesMax = 1 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// frameSum returns the checksum of the frame b. It covers everything except the checksum field.
func frameSum(b []byte) uint32 {
	return crc32.Update(crc32.Checksum(b[:4], castagnoli), castagnoli, b[frameHeadBytes:])
}

// seal fills in the checksums of the frames in b, whose lengths are already set.
func seal(b []byte) {
	for len(b) > 0 {
		n := frameHeadBytes + int(binary.LittleEndian.Uint32(b))
		binary.LittleEndian.PutUint32(b[4:], frameSum(b[:n]))
		b = b[n:]
	}
}

// frameReader decodes packets from a stream of frames.
type frameReader struct {
	r          io.Reader
	bytesMax   int               // maximum payload size
	onPing     func()            // called for each empty frame; may be nil
	onStamp    func(stamp.Stamp) // called for each stamp; if nil, a stamp is malformed input
	buf        []byte
	start, end int // buf[start:end] is read but not yet decoded
}

func newFrameReader(r io.Reader, bytesMax int) *frameReader {
	return &frameReader{r: r, bytesMax: bytesMax, buf: make([]byte, readBufferBytesMin)}
}

// next waits for at least one packet, and returns the packets of all frames that have arrived. The caller owns them and
// the bytes that they alias. On an error it also returns the packets before it. It always returns packets or an error.
func (f *frameReader) next() ([]wire.Packet, error) {
	for {
		packets, err := f.drain()
		if len(packets) > 0 || err != nil {
			return packets, err
		}
		if err := f.fill(); err != nil {
			return nil, err
		}
	}
}

// fill reads once into the buffer. There is always space: drain leaves less than one frame in it, and reads oversized
// frames into a separate buffer.
func (f *frameReader) fill() error {
	if f.end == len(f.buf) && len(f.buf) < readBufferBytes {
		f.buf = append(make([]byte, 0, 2*f.end), f.buf...)[:2*f.end]
	}
	if f.start == f.end {
		f.start, f.end = 0, 0
	} else if f.start > len(f.buf)/2 || f.end == len(f.buf) {
		f.end = copy(f.buf, f.buf[f.start:f.end]) // the copy is small, and frees space for the next read
		f.start = 0
	}
	n, err := f.r.Read(f.buf[f.end:])
	f.end += n
	if n > 0 {
		return nil // the next Read repeats any error
	}
	if err == io.EOF && f.start < f.end {
		return io.ErrUnexpectedEOF
	}
	return err
}

// drain decodes the complete frames in the buffer.
func (f *frameReader) drain() (packets []wire.Packet, err error) {
	for f.end-f.start >= frameHeadBytes {
		head := f.buf[f.start:f.end]
		payload := int64(binary.LittleEndian.Uint32(head))
		if payload > int64(f.bytesMax) {
			return packets, fmt.Errorf("%w: frame of %d bytes exceeds the limit of %d",
				wire.ErrMalformed, payload, f.bytesMax)
		}
		n := frameHeadBytes + int(payload)
		if n > readBufferBytes {
			if len(packets) > 0 {
				return packets, nil // deliver these first: the rest of a large frame may take long
			}
			return f.readLarge(n)
		}
		if n > len(head) {
			return packets, nil
		}
		f.start += n
		if payload == 0 && f.onPing != nil {
			f.onPing()
		}
		if s, ok := decodeStamp(head[:n]); ok && f.onStamp != nil {
			f.onStamp(s)
			continue
		}
		packets, err = decodeFrame(packets, head[:n], false)
		if err != nil {
			return packets, err
		}
	}
	return packets, nil
}

// readLarge reads a frame of n bytes that does not fit into the buffer into a separate allocation.
func (f *frameReader) readLarge(n int) ([]wire.Packet, error) {
	frame := make([]byte, 0, min(n, growBytesMax))
	frame = append(frame, f.buf[f.start:f.end]...)
	f.start, f.end = 0, 0
	for len(frame) < n {
		if len(frame) == cap(frame) {
			frame = append(make([]byte, 0, min(n, 2*cap(frame))), frame...)
		}
		got, err := f.r.Read(frame[len(frame):cap(frame)])
		frame = frame[:len(frame)+got]
		if got == 0 && err != nil {
			if err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
	}
	return decodeFrame(nil, frame, true)
}

// decodeFrame appends the packets of frame to packets. owned means that its largest packet may alias frame. Other
// packets that would alias it are decoded from a copy.
func decodeFrame(packets []wire.Packet, frame []byte, owned bool) ([]wire.Packet, error) {
	//mutant:false peer-frame-checksum-ignored
	if sum, want := frameSum(frame), binary.LittleEndian.Uint32(frame[4:]); sum != want {
		return packets, fmt.Errorf("%w: frame checksum mismatch: stored %08x, computed %08x",
			wire.ErrMalformed, want, sum)
	}
	b := frame[frameHeadBytes:]
	packets = slices.Grow(packets, countPackets(b))
	for len(b) > 0 {
		if len(b) < packetHeadBytes {
			return packets, fmt.Errorf("%w: %d stray bytes at the end of a frame", wire.ErrMalformed, len(b))
		}
		n := int64(binary.LittleEndian.Uint32(b))
		if n > int64(len(b)-packetHeadBytes) {
			return packets, fmt.Errorf("%w: packet of %d bytes where %d are left",
				wire.ErrMalformed, n, len(b)-packetHeadBytes)
		}
		end := packetHeadBytes + int(n)
		packet := b[packetHeadBytes:end]
		// A small entry of an idle group stays in its cache for long, and must not keep other groups' packets alive.
		mayAlias := owned && 2*len(packet) > len(frame)
		if !mayAlias && wire.HasData(packet) {
			packet = append([]byte(nil), packet...)
		}
		p, err := wire.DecodePacket(packet)
		if err != nil {
			return packets, err
		}
		packets = append(packets, p)
		b = b[end:]
	}
	return packets, nil
}

// countPackets returns how many packets start in a payload's first frameBytesTarget bytes, which can be hundreds with
// many groups. It stops there because the packets have not been validated yet.
func countPackets(b []byte) (n int) {
	for at, end := int64(0), int64(min(len(b), frameBytesTarget)); at+packetHeadBytes <= end; n++ {
		at += packetHeadBytes + int64(binary.LittleEndian.Uint32(b[at:]))
	}
	return n
}
