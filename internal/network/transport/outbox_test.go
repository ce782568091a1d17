package transport

import (
	"bytes"
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// fill queues p until the outbox is full, and checks the size limit at each step.
func fill(t *testing.T, o *outbox, p wire.Packet) (put int) {
	t.Helper()
	for o.put(p) == queued {
		put++
		if _, held := o.counts(); held > o.bytesMax {
			t.Fatalf("%d bytes are held, the bound is %d", held, o.bytesMax)
		}
	}
	return put
}

// The limit covers queued bytes plus those being written, and entries leave space for votes.
func TestOutboxBound(t *testing.T) {
	var o outbox
	o.init(1<<20, 1<<20)
	large, small := entries(1, 64<<10), numbered(1)
	if n := fill(t, &o, large); n < 10 {
		t.Errorf("space for %d packets of 64 KiB in 1 MiB", n)
	}
	fill(t, &o, entries(1, smallPacketBytes)) // just too large to count as small
	if n := fill(t, &o, small); n < 500 {
		t.Errorf("space for %d small packets beside others", n)
	}
	batch, ok := o.take(nil)
	if !ok {
		t.Fatal("not taken")
	}
	if o.put(large) != full || o.put(small) != full {
		t.Error("what is being written is not counted")
	}
	o.wantPing()
	o.take(batch)
	if o.put(large) != queued {
		t.Error("what was written is still counted")
	}
	if _, held := o.counts(); held < 64<<10 || held > 65<<10 {
		t.Errorf("%d bytes are held", held)
	}
	if o.reset(); o.put(entries(1, 1<<20-100)) != queued {
		t.Error("a packet nearly as large as the outbox did not fit into an empty one")
	}
}

// A packet that is rejected for its size leaves the buffer unchanged.
func TestOutboxTooLarge(t *testing.T) {
	for _, before := range [][]wire.Packet{nil, {numbered(1)}, {entries(1, 900)}} {
		var o, clean outbox
		o.init(1<<20, 1000)
		clean.init(1<<20, 1000)
		for i, p := range append(before, numbered(2)) {
			if i == len(before) && o.put(entries(1, 2000)) != tooLarge {
				t.Fatal("not rejected")
			}
			o.put(p)
			clean.put(p)
		}
		got, _ := o.take(nil)
		want, _ := clean.take(nil)
		if string(got) != string(want) {
			t.Errorf("after %d packets:\n got %x\nwant %x", len(before), got, want)
		}
	}
}

// The first cause of a connection's failure is the one reported, and it is cleared for the next connection.
func TestOutboxBroken(t *testing.T) {
	var o outbox
	o.init(1<<20, 1000)
	o.put(numbered(1))
	o.abort(errIdleTimeout)
	o.abort(errClosedByPeer)
	if _, ok := o.take(nil); ok {
		t.Error("taken from a broken outbox")
	}
	if err := o.reset(); err != errIdleTimeout {
		t.Errorf("cause %v", err)
	}
	o.put(numbered(2))
	batch, ok := o.take(nil)
	if !ok || len(batch) != len(frameOf(numbered(2))) {
		t.Errorf("took %x, %v", batch, ok)
	}
	if c, _ := o.counts(); c.droppedBroken != 1 {
		t.Errorf("counts %+v", c)
	}
}

// A connection is idle only after enough consecutive pings, and packets queued later are not lost.
func TestOutboxIdle(t *testing.T) {
	var o outbox
	o.init(1<<20, 1000)
	ping := func() {
		t.Helper()
		o.wantPing()
		if b, ok := o.take(nil); !ok || len(b) != frameHeadBytes {
			t.Fatalf("took %x, %v", b, ok)
		}
	}
	ping()
	ping()
	if o.put(numbered(1)); o.abortIfIdle(2) {
		t.Error("idle with a packet that waits")
	}
	if o.take(nil); o.abortIfIdle(2) {
		t.Error("idle with a packet that is being written")
	}
	ping()
	if o.abortIfIdle(2) {
		t.Error("idle after one ping")
	}
	ping()
	if o.abortIfIdle(2) {
		t.Error("ended although the connection is to stay")
	}
	o.configure(1<<20, true)
	if !o.abortIfIdle(2) {
		t.Fatal("not idle after two pings")
	}
	o.put(numbered(2))
	o.abort(errClosedByPeer)
	if _, ok := o.take(nil); ok {
		t.Error("taken for a connection that is being closed")
	}
	if err := o.reset(); err != errIdle {
		t.Errorf("cause %v", err)
	}
	if _, held := o.counts(); held == 0 || !o.awaitDemand() {
		t.Fatal("nothing to connect for")
	}
	b, ok := o.take(nil)
	if !ok || len(b) != len(frameOf(numbered(2))) || o.abortIfIdle(1) {
		t.Errorf("took %x, %v", b, ok)
	}
	o.wantPing()
	o.take(b)
	if c, held := o.counts(); c.droppedBroken != 0 || c.sentPackets != 1 || held != frameHeadBytes {
		t.Errorf("counts %+v", c)
	}
	if o.abort(errMoved); o.awaitDemand() {
		t.Error("something to connect for when the peer is gone")
	}
}

// After finish, the queued packets are written, new ones are rejected, and then the connection ends.
func TestOutboxFinishes(t *testing.T) {
	var o outbox
	o.init(1<<20, 1000)
	o.put(numbered(1))
	o.finish()
	if v := o.put(numbered(2)); v != noAddress {
		t.Errorf("put: %v", v)
	}
	if !o.awaitDemand() {
		t.Fatal("no connection is wanted for what waits")
	}
	b, ok := o.take(nil)
	if !ok || !bytes.Equal(b[frameHeadBytes:], frameOf(numbered(1))[frameHeadBytes:]) {
		t.Fatalf("took %x, %v", b, ok)
	}
	if o.flushed() {
		t.Error("flushed while it is being written")
	}
	if _, ok := o.take(b); ok || !o.flushed() {
		t.Error("not flushed when it was written")
	}
	if err := o.reset(); err != errFlushed || o.awaitDemand() {
		t.Errorf("after the end: %v, or a connection is wanted", err)
	}
	if c, held := o.counts(); c.sentPackets != 1 || c.droppedBroken != 0 || held != 0 {
		t.Errorf("counts %+v", c)
	}
}

// Without an address, nothing is queued and no connection is needed.
func TestOutboxShut(t *testing.T) {
	var o outbox
	o.init(1<<20, 1000)
	o.configure(1<<20, true)
	o.put(numbered(1))
	o.setOpen(false)
	if v := o.put(numbered(2)); v != noAddress {
		t.Errorf("put: %v", v)
	}
	if c, held := o.counts(); c.droppedBroken != 1 || held != 0 {
		t.Errorf("counts %+v, %d bytes held", c, held)
	}
	o.setOpen(true)
	if v := o.put(numbered(3)); v != queued || !o.awaitDemand() {
		t.Errorf("put: %v, or no connection is wanted", v)
	}
}
