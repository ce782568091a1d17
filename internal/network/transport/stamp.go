package transport

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/stamp"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// Stamps let a host detect that its data directory was reverted: see internal/host/revert. They travel in frames of
// their own, whose payload starts like an empty packet, which no other frame has:
//
//	0 u32 | position u64 | start ID u64
//
// After the handshake each side sends what it has recorded of the other, and its fingerprints, and verifies what it
// receives, before any packet. Then the dialer appends its latest stamp to each write, if that has changed.
const stampFrameBytes = frameHeadBytes + packetHeadBytes + 16

// stampBoot is the upper half of the boot ID of a member that supports stamps, which a transport without a host does
// not.
const stampBoot = 0x53544d50

// exchangesStamps reports whether connections with the peer that has this boot ID carry stamps.
func (t *Transport) exchangesStamps(boot uint64) bool {
	return t.tracker != nil && boot>>32 == stampBoot
}

// appendStamp appends a frame without its checksum.
func appendStamp(b []byte, s stamp.Stamp) []byte {
	b = binary.LittleEndian.AppendUint32(b, stampFrameBytes-frameHeadBytes)
	b = binary.LittleEndian.AppendUint64(b, 0) // the checksum, and the empty packet
	b = binary.LittleEndian.AppendUint64(b, s.Position)
	return binary.LittleEndian.AppendUint64(b, s.Start)
}

// decodeStamp reports whether frame is an intact stamp frame.
func decodeStamp(frame []byte) (stamp.Stamp, bool) {
	le := binary.LittleEndian
	if len(frame) != stampFrameBytes || le.Uint32(frame) != stampFrameBytes-frameHeadBytes {
		return stamp.Stamp{}, false
	}
	hasPacket := le.Uint32(frame[frameHeadBytes:]) != 0
	if hasPacket || le.Uint32(frame[4:]) != frameSum(frame) {
		return stamp.Stamp{}, false
	}
	fields := frame[frameHeadBytes+packetHeadBytes:]
	return stamp.Stamp{Position: le.Uint64(fields), Start: le.Uint64(fields[8:])}, true
}

const fingerprintBytes = 32

// appendFingerprints appends a frame without its checksum.
func appendFingerprints(b []byte, prints []lineage.Fingerprint) []byte {
	b = binary.LittleEndian.AppendUint64(b, uint64(len(prints)*fingerprintBytes))
	b, _ = binary.Append(b, binary.LittleEndian, prints) // fails only for types without a fixed size
	return b
}

// readFingerprints reads the fingerprint frame, and nothing beyond it.
func readFingerprints(r io.Reader) ([]lineage.Fingerprint, error) {
	frame := make([]byte, frameHeadBytes)
	if _, err := io.ReadFull(r, frame); err != nil {
		return nil, wire.NoEOF(err)
	}
	n := binary.LittleEndian.Uint32(frame)
	if n > lineage.FingerprintsMax*fingerprintBytes || n%fingerprintBytes != 0 {
		return nil, fmt.Errorf("%w: invalid fingerprint frame length of %d bytes", wire.ErrMalformed, n)
	}
	frame = append(frame, make([]byte, n)...)
	if _, err := io.ReadFull(r, frame[frameHeadBytes:]); err != nil {
		return nil, wire.NoEOF(err)
	}
	if binary.LittleEndian.Uint32(frame[4:]) != frameSum(frame) {
		return nil, fmt.Errorf("%w: fingerprint frame checksum mismatch", wire.ErrMalformed)
	}
	prints := make([]lineage.Fingerprint, n/fingerprintBytes)
	_, err := binary.Decode(frame[frameHeadBytes:], binary.LittleEndian, prints)
	return prints, err
}

var errReverted = errors.New("this member's data directory was reverted")

// sendRecorded sends the peer the highest stamp that came from it, and this member's fingerprints.
func (p *peer) sendRecorded(conn net.Conn, incarnation uint64) error {
	frame := appendFingerprints(appendStamp(nil, p.t.tracker.Recorded(p.id, incarnation)), p.t.tracker.Fingerprints())
	seal(frame)
	_, err := conn.Write(frame)
	return err
}

// verifyRecorded reads what the peer's sendRecorded has sent.
func (p *peer) verifyRecorded(conn net.Conn) error {
	frame := make([]byte, stampFrameBytes)
	if _, err := io.ReadFull(conn, frame); err != nil {
		return wire.NoEOF(err)
	}
	s, ok := decodeStamp(frame)
	if !ok {
		return fmt.Errorf("%w: the handshake has no valid stamp", wire.ErrMalformed)
	}
	if p.t.tracker.Verify(p.id, s) != nil {
		return errReverted // the host has logged the details
	}
	prints, err := readFingerprints(conn)
	if err == nil {
		p.t.tracker.Compare(p.id, prints)
	}
	return err
}

// dialStamps completes the dialer's handshake.
func (l *lane) dialStamps(conn net.Conn, a wire.HelloReply) error {
	p := l.peer
	if !p.t.exchangesStamps(a.Boot) {
		l.out.stampWith(nil)
		return nil
	}
	if err := p.verifyRecorded(conn); err != nil {
		return err
	}
	l.out.stampWith(p.t.tracker)
	return p.sendRecorded(conn, a.Incarnation)
}

// acceptStamps completes the acceptor's handshake.
func (p *peer) acceptStamps(in *inbound, h wire.Hello) error {
	if !p.t.exchangesStamps(h.Boot) {
		if p.t.tracker != nil {
			p.t.tracker.Compare(p.id, nil) // the fingerprints from the peer's previous process are stale
		}
		return nil
	}
	in.onStamp = func(s stamp.Stamp) { p.t.tracker.Record(p.id, h.Incarnation, s) }
	in.conn.SetDeadline(time.Now().Add(p.t.config.HandshakeTimeout))
	defer in.conn.SetDeadline(time.Time{})
	if err := p.sendRecorded(in.conn, h.Incarnation); err != nil {
		return err
	}
	return p.verifyRecorded(in.conn)
}

// needsHandshake reports whether the host waits for the peer's current fingerprints.
func (l *lane) needsHandshake() bool {
	tracker := l.peer.t.tracker
	return l.class == wire.Main && tracker != nil && tracker.NeedsHandshake(l.peer.id)
}

// stamper adds stamps to the writes on one connection. The outbox's mutex guards it.
type stamper struct {
	tracker stamp.Tracker // nil if the peer does not support stamps
	sent    stamp.Stamp
}

func (o *outbox) stampWith(t stamp.Tracker) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.stamper = stamper{tracker: t}
}

// appendTo appends the latest stamp to complete frames, unless it was sent before.
func (s *stamper) appendTo(frames []byte) []byte {
	if s.tracker == nil {
		return frames
	}
	latest := s.tracker.Latest()
	if latest == s.sent {
		return frames
	}
	s.sent = latest
	return appendStamp(frames, latest)
}
