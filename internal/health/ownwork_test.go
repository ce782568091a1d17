package health

import (
	"testing"
	"time"
)

// startReaders keeps n reads in the queue of a disk that serves one at a time.
func (m *member) startReaders(n time.Duration) {
	m.read, m.reads = n*m.disk, Reads{Count: int64(100 * ms / m.disk), Took: n * 100 * ms}
}

func (m *member) startResponse() { m.isResponding, m.unapplied = true, 1 }

func TestOwnWork(t *testing.T) {
	for _, row := range []struct {
		name        string
		disk, peers time.Duration // the time of a read
		work        func(*member)
		want        Component
	}{
		{"a response from memory", ms, ms, (*member).startResponse, None},
		{"a response from disk", 25 * ms, 25 * ms, func(m *member) { m.startResponse(); m.startReaders(1) }, None},
		{"a response from a slow disk", 25 * ms, ms, func(m *member) { m.startResponse(); m.startReaders(1) }, Apply},
		{"a stall in a response", ms, ms, func(m *member) { m.startResponse(); m.read = time.Hour }, StoreRead},
		{"a list", 100 * ms, 100 * ms, func(m *member) { m.startReaders(1) }, None},
		{"a list from a slow disk", 100 * ms, ms, func(m *member) { m.startReaders(1) }, StoreRead},
		{"a list, and a stuck applier", ms, ms, func(m *member) { m.startReaders(1); m.unapplied = 1 }, Apply},
		{"many lists", 10 * ms, 10 * ms, func(m *member) { m.startReaders(30); m.unapplied = 1 }, None},
		{"many lists from a slow disk", 10 * ms, ms, func(m *member) { m.startReaders(30) }, StoreRead},
		{"large values", 10 * ms, ms, func(m *member) { m.startReaders(30); m.reads.Bytes = 10e6 }, None},
		{"a save behind a list", 25 * ms, 25 * ms, func(m *member) { m.startReaders(1); m.savesSlowly = true }, None},
		{"a slow save beside a list", ms, ms, func(m *member) { m.startReaders(1); m.savesSlowly = true }, WAL},
	} {
		c := newCluster()
		m := &c.members[2]
		c.members[0].disk, c.members[1].disk, m.disk = row.peers, row.peers, row.disk
		c.pass(time.Second)
		row.work(m)
		for c.pass(2 * time.Second); c.now < 10*time.Second; c.pass(100 * ms) {
			if m.view.Self.Degraded != row.want {
				t.Errorf("%s, at %v: %+v, want %v", row.name, c.now, m.view.Self, row.want)
				break
			}
		}
	}
}

func TestFaultAfterOwnWork(t *testing.T) {
	for _, row := range []struct {
		name   string
		fault  func(*member)
		within time.Duration
	}{
		{"stuck after the response", func(m *member) { m.isResponding, m.reads = false, Reads{} }, 2500 * ms},
		{"stuck in the response", func(*member) {}, 7 * time.Second},
		{"the disk stalls", func(m *member) { m.read, m.reads = time.Second, Reads{} }, 1500 * ms},
	} {
		c := newCluster()
		m := &c.members[2]
		c.members[0].disk, c.members[1].disk, m.disk = 10*ms, 10*ms, 10*ms
		m.startResponse()
		m.startReaders(30)
		c.pass(5 * time.Second)
		row.fault(m)
		if c.pass(row.within); m.view.Proxy == 0 {
			t.Errorf("%s: %+v", row.name, m.view.Self)
		}
	}
}
