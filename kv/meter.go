package kv

import (
	"context"

	"github.com/balsa-raft/balsa/internal/memory"
)

// meter charges the memory of one response to the account of the call that waits for it. The zero value has no limit.
type meter struct {
	ctx    context.Context // has the account; nil: there is none
	unread bool            // nobody waits for the response

	held    int64 // bytes of the response as it is
	charged int64 // the most that was held. Nothing is returned before the call ends, so a reservation stays whole
	err     error // of the first charge that failed
}

const (
	// chargeStep is how many bytes a response may hold before they are charged. So a small one never takes a lock.
	chargeStep = 4 << 10
	// keyValueBytes is what a key takes in a response besides its own bytes and its value's: a KeyValue in a slice
	// that grows, and the message that a server makes of it.
	keyValueBytes = 160 + 144
	// opBytes is the same for the response to one operation of a transaction, without its keys.
	opBytes = 512
)

// building reports whether the response is still wanted. If not, a command makes its changes and reads nothing else.
func (m *meter) building() bool { return !m.unread && m.err == nil }

// fits makes sure that the account covers n more bytes, without holding them yet.
func (m *meter) fits(n int64) bool {
	if due := m.held + n - m.charged; due > chargeStep && m.ctx != nil && m.building() {
		m.err = memory.Of(m.ctx).Take(due)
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

// keyCost is what a key takes in a response. A value is a copy only if it comes from a disk.
func (v *view) keyCost(key, value int) int64 {
	if v.disk == nil {
		value = 0
	}
	return int64(keyValueBytes + key + value)
}

// holdKey is meter.hold for a version that goes into the response.
func (v *view) holdKey(c *chain, ver *version) bool {
	return v.meter.hold(v.keyCost(len(c.key), len(ver.value)))
}

// abandoned reports whether a read has failed, or its caller has left. A command is never abandoned: every member must
// make the same changes.
func (v *view) abandoned() bool {
	if v.applying {
		return false
	}
	if v.meter.err == nil && v.meter.ctx != nil {
		v.meter.err = v.meter.ctx.Err()
	}
	return v.meter.err != nil
}
