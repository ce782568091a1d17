package hashicorp

import (
	"context"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
)

// contact samples the bytes received from the leader. Connection.LastContact alone follows the transport's pings, which
// are too far apart for applications that bound the staleness of reads by Raft.LastContact.
type contact struct {
	mu       sync.Mutex
	node     *node
	leader   balsa.Connection
	sampled  time.Time
	received time.Time // the leader has sent something since
}

// LastContact returns when this server last heard from the leader. It may be early by half a heartbeat interval. It is
// zero on the leader, and without one.
func (r *Raft) LastContact() time.Time {
	c := &r.contact
	c.mu.Lock()
	defer c.mu.Unlock()
	now, n := time.Now(), r.node.Load()
	if n == nil {
		return time.Time{}
	}
	leader := connection(n, r.status().Leader)
	if n != c.node || leader.ID != c.leader.ID {
		c.received = time.Time{}
	} else if leader.ReceivedBytes > c.leader.ReceivedBytes {
		c.received = c.sampled
	}
	c.node, c.leader, c.sampled = n, leader, now
	if leader.LastContact.After(c.received) {
		return leader.LastContact
	}
	return c.received
}

func (r *Raft) sampleContact(ctx context.Context, heartbeat time.Duration) {
	for sleep(ctx, max(heartbeat/2, pollInterval)) {
		r.LastContact()
	}
}
