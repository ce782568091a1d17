package transport

import (
	"errors"
	"time"

	"github.com/balsa-raft/balsa/internal/network/control"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// The control connection lets heartbeats, votes and read confirmations overtake a backlog of entries. It carries only
// copies, so its failure loses nothing. It is open whenever the main connection is: on a full link, a handshake could
// take longer than an election timeout.

const (
	// controlLane is the index in peer.lanes. That of the other lanes is their class.
	controlLane = wire.Classes
	laneCount   = controlLane + 1

	controlBytesMax = 1 << 20
	// controlIdleTimeout is long, so that an idle cluster rarely wakes for pings. The main connection detects a dead
	// path.
	controlIdleTimeout = 20 * time.Second
)

var laneClasses = [laneCount]wire.Class{wire.Main, wire.Bulk, wire.Control}

var errMainClosed = errors.New("the main connection was closed")

func (p *peer) lane(class wire.Class) *lane {
	if class == wire.Control {
		return &p.lanes[controlLane]
	}
	return &p.lanes[class]
}

// expedite sends the urgent part of a packet on the control connection.
func (p *peer) expedite(packet wire.Packet) {
	if m := control.Copy(packet.Message); m != nil {
		p.lanes[controlLane].out.put(wire.Packet{Group: packet.Group, Message: m})
	}
}

// needsControl reports whether new packets must be expedited. If the main connection delivers nothing, as on a path
// that drops large packets, they are not: heartbeats would keep a leader in place that cannot commit.
func (p *path) needsControl() bool {
	//mutant:false 2 control-waits-behind-entries
	//mutant:true 3 control-hides-a-stalled-connection
	return p.hasControl && p.isBacklogged() && p.isDelivering()
}

// copiedRequest is the last AppendEntries that was expedited.
type copiedRequest struct {
	group raft.GroupID
	round uint64
	at    time.Time
}

// copyInterval is how often a steady flow of entries has a copy as its heartbeat.
const copyInterval = 20 * time.Millisecond

func (c *copiedRequest) covers(p wire.Packet) bool {
	m, _ := p.Message.(raft.AppendEntries)
	isSameRound := p.Group == c.group && m.ReadSeq == c.round
	return len(m.Entries) > 0 && isSameRound && time.Since(c.at) < copyInterval
}

func (c *copiedRequest) record(p wire.Packet) {
	if m, ok := p.Message.(raft.AppendEntries); ok {
		*c = copiedRequest{p.Group, m.ReadSeq, time.Now()}
	}
}

// openControl is called when the peer has offered a control connection.
func (p *peer) openControl() {
	l := &p.lanes[controlLane]
	l.out.configure(controlBytesMax, false)
	l.skipBackoff()
}

// followMain closes the connections that end with the main one. After a timeout that is all that it has dialed, and the
// peer streams, or each would have to find out by itself that the path is dead. The caller holds the mutex.
func (p *peer) followMain(cause error) {
	l := &p.lanes[controlLane]
	l.out.configure(controlBytesMax, true)
	l.disconnect(errMainClosed)
	//mutant:false streams-outlive-a-dead-path
	if cause == errIdleTimeout {
		p.lanes[wire.Bulk].disconnect(errMainClosed)
		p.closeStreams(func(*Stream) bool { return true })
	}
}
