package health

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// reportFormat is the first byte of a report. Reports travel as raft.Digests, whose own formats start at 1. Releases up
// to 0.4.0 ignore a format that they do not know.
const reportFormat = 0x81

// report is a request or its response. Both describe their sender. The format is these fields in little-endian order,
// and a later release may append more.
type report struct {
	Format     uint8
	IsResponse bool
	SentAt     time.Duration // of the request, by the requester's clock
	IsAlert    bool          // something is slow, so the receiver should measure its links in every interval
	IsStarting bool
	IsUnfit    bool // as in raft.Health

	Degraded, Stalled Component
	Delays            Delays
	Recent            Delays // the reference for the other members: see window
	Score             uint16 // see verdict

	Term       raft.Term
	Leader     raft.NodeID // zero unless the sender leads, or its link to the leader is up
	PinnedTerm raft.Term   // the latest term whose leader an operator has chosen
	Reach      uint16      // as in raft.Health
	Distance   time.Duration

	// A report of 0.5.0 ends here. Missing fields are zero.

	HasRecovered bool // see verdict
}

// The sizes of a report of 0.5.0, and of this release.
const reportBytesMin, reportBytes = 163, 164

// delayMax keeps the arithmetic on another member's delays from overflowing.
const delayMax = 10 * 365 * 24 * time.Hour

// IsReport reports whether the payload of a raft.Digests is for Monitor.Receive.
func IsReport(b []byte) bool { return len(b) > 0 && b[0] == reportFormat }

func (r report) encode() []byte {
	r.Format = reportFormat
	b, _ := binary.Append(nil, binary.LittleEndian, &r) // it fails only for types without a fixed size
	return b
}

func decodeReport(b []byte) (r report, ok bool) {
	var padded [reportBytes]byte
	copy(padded[:], b)
	_, err := binary.Decode(padded[:], binary.LittleEndian, &r)
	if err != nil || len(b) < reportBytesMin || !IsReport(b) || max(r.Degraded, r.Stalled) >= Components {
		return r, false
	}
	durations := slices.Concat(r.Delays[:], r.Recent[:], []time.Duration{r.SentAt, r.Distance})
	return r, slices.Min(durations) >= 0 && slices.Max(durations) <= delayMax
}

func (r *report) isHealthy() bool { return r.Degraded == None && r.Stalled == None && !r.IsStarting }

// isSlowNow and isFastNow ignore the hold time, which only delays the sender's own return.
func (r *report) isSlowNow() bool { return r.Degraded != None && !r.HasRecovered }
func (r *report) isFastNow() bool { return !r.isSlowNow() && r.Stalled == None && !r.IsStarting }
