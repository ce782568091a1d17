package h2split

import (
	"encoding/binary"
	"slices"

	"golang.org/x/net/http2"

	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
)

// cursor is the position in the frames that grpc-go writes directly to the socket.
type cursor struct {
	header    [headerBytes]byte
	have      int // bytes of the next header
	remaining int // bytes of the payload
}

// isBetweenFrames reports whether another writer's frame may follow.
func (p *cursor) isBetweenFrames() bool {
	return p.have == 0 && p.remaining == 0 && !frame(p.header[:]).isContinued()
}

// advance consumes b up to the end of a header or of a payload. It returns the header if it has completed one.
func (p *cursor) advance(b []byte) (n int, header frame) {
	if p.remaining > 0 {
		n = min(p.remaining, len(b))
		p.remaining -= n
		return n, nil
	}
	n = copy(p.header[p.have:], b)
	p.have += n
	if p.have < headerBytes {
		return n, nil
	}
	header = p.header[:]
	p.have, p.remaining = 0, header.length()
	return n, header
}

// Write sends grpc-go's frames. It may split them anywhere, if the rest follows without a wait.
func (c *Conn) Write(b []byte) (int, error) {
	if err := c.out.lock(); err != nil {
		return 0, err
	}
	direct := c.directBytes(b)
	if direct > 0 {
		n, err := c.Conn.Write(b[:direct])
		if err != nil || !c.cursor.isBetweenFrames() {
			return n, err
		}
	}
	return len(b), c.out.write(b[direct:], c.sendFromGRPC)
}

// directBytes accounts for the start of b that needs no change: all until a request is diverted, and then the rest of
// the current frame.
func (c *Conn) directBytes(b []byte) (direct int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for direct < len(b) && (c.lastDiverted == 0 || !c.cursor.isBetweenFrames()) {
		n, header := c.cursor.advance(b[direct:])
		direct += n
		if header == nil {
			continue
		}
		c.noteFromGRPC(header)
		if header.kind() == http2.FrameData {
			c.out.spend(header.length())
		}
	}
	return direct
}

// noteFromGRPC needs the mutex and the socket.
func (c *Conn) noteFromGRPC(header frame) {
	switch {
	case header.isMessagePart():
		c.hasResponded = true
	case header.kind() == http2.FrameGoAway:
		c.isDraining = true
	case header.kind() == http2.FrameSettings && header.has(http2.FlagSettingsAck):
		c.unacknowledged--
		if c.unacknowledged == 0 {
			c.ackedTableBytes = c.tableBytes
		}
		c.wakeWriters()
	}
}

func (c *Conn) sendFromGRPC(f frame) error {
	if f.stream() == grpcmem.UnusedStream { // see appendIgnored
		return nil
	}
	c.mu.Lock()
	c.noteFromGRPC(f)
	lastDiverted := c.lastDiverted
	c.mu.Unlock()
	if f.kind() == http2.FrameGoAway { // the client would repeat later requests, although they were served
		f = slices.Clone(f)
		binary.BigEndian.PutUint32(f.payload(), max(binary.BigEndian.Uint32(f.payload()), lastDiverted))
	}
	return c.out.send(f)
}
