package transport

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// path measures a connection with pings: its round trip, and how much bulk data it has not delivered yet. Most of that
// waits in the kernel, where the outbox cannot see it. The outbox's mutex guards it.
//
// Pings have no ID. The peer responds to each, in order, so counting matches them.
type path struct {
	piggyback  bool // writes carry further pings
	hasControl bool // the peer accepts a control connection

	// unproven is how many keepalives must still show that bulk data arrives. The previous connection stalled on it.
	unproven int
	copied   copiedRequest

	pings, pongs uint64
	pending      []ping // oldest first
	writes       int    // since the last ping
	pingedAt     time.Time
	heardAt      time.Time // when the peer last reported that it had read something

	// Bytes of bulk packets: all that were queued, those before the last ping, and those before the last response.
	bulk, bulkPinged, bulkDelivered uint64
	groups                          [8]raft.GroupID // those that have last sent entries

	// The shortest round trips of the current and the previous period.
	shortest, shortestBefore time.Duration
	periodStart              time.Time
}

type ping struct {
	number uint64
	at     time.Time
	bulk   uint64
}

const (
	// pendingPingsMax bounds the pings that are timed.
	pendingPingsMax = 256
	// A write carries a ping after pingWrites writes or backlogBytes, but only once per pingGap, unless
	// longBacklogBytes have passed.
	pingWrites, pingGap = 8, 20 * time.Millisecond
	// roundTripPeriod is how long a round trip counts as the shortest, at least.
	roundTripPeriod = 500 * time.Millisecond

	// bulkPacketBytes is the size from which every packet counts as bulk. Smaller entries count if few groups send
	// them. With many groups a backlog usually means busy CPUs, and copies would add to their load.
	bulkPacketBytes = 16 << 10
	// longBacklogBytes in transit for backlogDelay are a backlog. So are backlogBytes for twice the round trip, or for
	// backlogDelayMax.
	backlogBytes, longBacklogBytes = 32 << 10, 128 << 10
	backlogDelay, backlogDelayMax  = 10 * time.Millisecond, 200 * time.Millisecond
	// stallTimeout is the silence after which a connection no longer counts as delivering.
	stallTimeout = 2 * time.Second
)

func (p *path) queued(packet wire.Packet, bytes int) {
	isRecentGroup := false
	if hasEntries(packet.Message) {
		isRecentGroup = slices.Contains(p.groups[:], packet.Group)
		if !isRecentGroup {
			copy(p.groups[1:], p.groups[:])
			p.groups[0] = packet.Group
		}
	}
	if bytes >= bulkPacketBytes || isRecentGroup {
		p.bulk += uint64(bytes)
	}
}

func hasEntries(m raft.Message) bool {
	request, _ := m.(raft.AppendEntries)
	_, isForward := m.(raft.ForwardProposals)
	return isForward || len(request.Entries) > 0
}

// reset prepares for the next connection.
func (p *path) reset() {
	next := path{piggyback: p.piggyback, unproven: p.unproven}
	if p.bulk > p.bulkDelivered && p.isStalled() {
		next.unproven = 2 // the first may be for the data before it
	}
	*p = next
}

// heard records that the peer has read something.
func (p *path) heard(now time.Time, pongs []byte) {
	p.heardAt = now
	if p.bulk > p.bulkDelivered && slices.Contains(pongs, pongKeepalive) {
		p.unproven = max(p.unproven-1, 0)
	}
}

// endWrite appends a ping to the frames of a write, if one is wanted or due.
func (p *path) endWrite(frames []byte, wanted bool) []byte {
	p.writes++
	if !wanted && !p.isPingDue() {
		return frames
	}
	p.pings++
	p.writes, p.pingedAt, p.bulkPinged = 0, time.Now(), p.bulk
	if len(p.pending) < pendingPingsMax {
		p.pending = append(p.pending, ping{number: p.pings, at: p.pingedAt, bulk: p.bulk})
	}
	return append(frames, make([]byte, frameHeadBytes)...)
}

func (p *path) isPingDue() bool {
	bulk := p.bulk - p.bulkPinged
	if !p.piggyback || p.writes < pingWrites && bulk < backlogBytes {
		return false
	}
	return bulk >= longBacklogBytes || time.Since(p.pingedAt) >= pingGap
}

// pong records the response to the oldest ping, and returns its round trip if it was timed.
func (p *path) pong(now time.Time) (took time.Duration, timed bool) {
	p.pongs++
	if len(p.pending) == 0 || p.pending[0].number > p.pongs {
		return 0, false
	}
	if p.pending[0].bulk-p.bulkDelivered >= bulkPacketBytes {
		p.unproven = 0
	}
	took, p.bulkDelivered = now.Sub(p.pending[0].at), p.pending[0].bulk
	p.pending = slices.Delete(p.pending, 0, 1)
	switch {
	case p.periodStart.IsZero():
		p.shortest, p.shortestBefore, p.periodStart = took, took, now
	case now.Sub(p.periodStart) >= roundTripPeriod:
		p.shortest, p.shortestBefore, p.periodStart = took, p.shortest, now
	default:
		p.shortest = min(p.shortest, took)
	}
	return took, true
}

// roundTrip returns the shortest recent round trip, which leaves out most queueing and scheduling delays.
func (p *path) roundTrip() time.Duration { return min(p.shortest, p.shortestBefore) }

// isBacklogged reports whether a new packet would probably wait behind bulk data.
func (p *path) isBacklogged() bool {
	undelivered := p.bulk - p.bulkDelivered
	if undelivered < backlogBytes {
		return false
	}
	var waited time.Duration
	if len(p.pending) > 0 {
		waited = time.Since(p.pending[0].at)
	}
	if undelivered >= longBacklogBytes { // on a distant link, a late response would show the backlog too late
		return max(waited, p.roundTrip()) > backlogDelay
	}
	return waited > min(2*p.roundTrip()+backlogDelay, backlogDelayMax)
}

func (p *path) isDelivering() bool { return p.unproven == 0 && !p.isStalled() }

func (p *path) isStalled() bool { return !p.heardAt.IsZero() && time.Since(p.heardAt) >= stallTimeout }
