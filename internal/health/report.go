package health

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// reportFormat is the first byte of a report. Reports travel as raft.Digests, whose own formats start at 1.
const reportFormat = 0x81

// report is a request or its response. Both describe their sender.
type report struct {
	Format     uint8
	IsResponse bool
	SentAt     time.Duration // of the request, by the requester's clock
	IsAlert    bool          // something is slow, so the receiver should measure its links in every interval
	IsStarting bool          // see Monitor.trackStart
	IsUnfit    bool          // as in raft.Health

	Degraded, Stalled Component // never CPU, which a receiver rejects
	Delays            Delays
	Recent            Delays // the reference for the other members: see window
	Score             uint16 // see verdict

	Term       raft.Term
	Leader     raft.NodeID // zero unless the sender leads, or its link to the leader is up
	PinnedTerm raft.Term   // the latest term whose leader an operator has chosen
	Reach      uint16      // as in raft.Health
	Distance   time.Duration

	HasRecovered bool // see verdict
	Unused       bool // keeps the later fields at the offsets where 0.8.0 reads them
	LacksCPU     bool // now: its hold time shows only in IsUnfit
}

// fields is the format, in little-endian order. A later release may append more.
func (r *report) fields() []any {
	return []any{
		&r.Format, &r.IsResponse, &r.SentAt, &r.IsAlert, &r.IsStarting, &r.IsUnfit, &r.Degraded, &r.Stalled,
		r.Delays[:CPU], r.Recent[:CPU], &r.Score, &r.Term, &r.Leader, &r.PinnedTerm, &r.Reach, &r.Distance,
		&r.HasRecovered, &r.Unused, &r.LacksCPU, &r.Delays[CPU], &r.Recent[CPU],
	}
}

const reportBytes = 182

// delayMax keeps the arithmetic on another member's delays from overflowing.
const delayMax = 10 * 365 * 24 * time.Hour

// IsReport reports whether the payload of a raft.Digests is for Monitor.Receive.
func IsReport(b []byte) bool { return len(b) > 0 && b[0] == reportFormat }

func (r report) encode() []byte {
	r.Format = reportFormat
	b := make([]byte, 0, reportBytes)
	for _, field := range r.fields() {
		b, _ = binary.Append(b, binary.LittleEndian, field) // it fails only for types without a fixed size
	}
	return b
}

func decodeReport(b []byte) (r report, ok bool) {
	if len(b) < reportBytes || !IsReport(b) {
		return r, false
	}
	for _, field := range r.fields() {
		n, _ := binary.Decode(b, binary.LittleEndian, field) // it fails only for a short buffer
		b = b[n:]
	}
	if max(r.Degraded, r.Stalled) >= CPU {
		return r, false
	}
	durations := slices.Concat(r.Delays[:], r.Recent[:], []time.Duration{r.SentAt, r.Distance})
	return r, slices.Min(durations) >= 0 && slices.Max(durations) <= delayMax
}

func (r *report) isHealthy() bool { return r.Degraded == None && r.Stalled == None && !r.IsStarting }

// isSlowNow and isFastNow ignore the hold time, which only delays the sender's own return.
func (r *report) isSlowNow() bool { return r.Degraded != None && !r.HasRecovered }
func (r *report) isFastNow() bool { return !r.isSlowNow() && r.Stalled == None && !r.IsStarting }

func (r *report) leadsPoorly() bool { return r.isSlowNow() || r.LacksCPU }

// cause returns Member.Degraded.
func (r *report) cause() Component {
	if r.Degraded == None && r.LacksCPU {
		return CPU
	}
	return r.Degraded
}
