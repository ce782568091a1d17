package host

import (
	"testing"
	"time"
)

// TestLeaseReadsWithoutALease: they share rounds, like other reads.
func TestLeaseReadsWithoutALease(t *testing.T) {
	m := newCluster(t, 3).startAll().elect(1)
	m.host.config.Lease = time.Second // the core has none, as after a failed transfer
	for range 3 {
		_, err := m.group.Read(Level{kind: lease})
		expect(t, "the error", err, nil)
		m.work()
	}
	expect(t, "rounds in flight", len(m.group.onShard().readers.requests), 1)
}
