package kv

import (
	"context"

	"github.com/balsa-raft/balsa/internal/budget"
)

// meter charges the memory of one response to the budget of the waiting request. The zero value has no limit.
type meter struct {
	ctx           context.Context // carries the budget; nil: there is none
	unawaited     bool            // no caller waits for the response
	smallBytesMax int64           // if not zero, the view belongs to ReadSmallTxn

	held    int64 // current size of the response
	charged int64 // peak of held. Nothing is refunded before the request finishes, so a reservation stays intact
	err     error // of the first charge that failed
}

const (
	// chargeStep is how many bytes a response may hold before they are charged, so that a small one takes no lock.
	chargeStep = 4 << 10
	// keyValueBytes is the overhead of a key in a response: a KeyValue in a growing slice, and the server's protocol
	// buffer message for it.
	keyValueBytes = 160 + 144
	// opBytes is the overhead of the response to one operation of a transaction, without its keys.
	opBytes = 512
)

// building reports whether the response is still needed. If not, a command makes its changes and skips its reads.
func (m *meter) building() bool { return !m.unawaited && m.err == nil }

// fits charges the budget for n more bytes without adding them to the response, and reports whether that succeeded.
func (m *meter) fits(n int64) bool {
	if m.smallBytesMax > 0 && m.held+n > m.smallBytesMax && m.building() {
		m.err = ErrNotSmall
	}
	if due := m.held + n - m.charged; due > chargeStep && m.ctx != nil && m.building() {
		m.err = budget.Of(m.ctx).Take(due)
		m.charged += due
	}
	return m.building()
}

// hold adds n bytes to the response, and reports whether they may be allocated.
func (m *meter) hold(n int64) bool {
	ok := m.fits(n)
	m.held += n
	return ok
}

// keyCost returns the memory that a key uses in a response, given its length and that of its value.
func keyCost(key, value int) int64 { return int64(keyValueBytes + key + value) }

// holdKey is meter.hold for a version that goes into the response.
func (v *view) holdKey(key string, ver *version) bool {
	return v.meter.hold(keyCost(len(key), len(ver.value)))
}

// abandoned reports whether a read has failed or was canceled. A command is never abandoned: every member must make the
// same changes.
func (v *view) abandoned() bool {
	if v.applying {
		return false
	}
	if v.meter.err == nil && v.meter.ctx != nil {
		v.meter.err = v.meter.ctx.Err()
	}
	return v.meter.err != nil
}

// startResponse marks the applier as reading for a caller, until endResponse. Otherwise the health signal would take
// that time for a fault of this member.
func (v *view) startResponse() {
	if v.applying && v.meter.building() {
		v.s.isResponding.Store(true)
	}
}

func (v *view) endResponse() {
	if v.applying {
		v.s.isResponding.Store(false)
	}
}

// IsBuildingResponse reports whether the applier is in an operation that reads for a caller at this member. The other
// members skip those reads. It does not lock the store.
func (s *Store) IsBuildingResponse() bool { return s.isResponding.Load() }

// largeCommandKeys is how many keys a command changes or scans before it counts as large: tens of milliseconds.
const largeCommandKeys = 10_000

// LargeCommandSteps grows while the applier makes progress in a command that changes or scans very many keys. It does
// not lock the store.
func (s *Store) LargeCommandSteps() int64 { return s.largeCommandSteps.Load() }
