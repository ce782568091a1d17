package main

import (
	"context"
	"time"

	"github.com/balsa-raft/balsa"
)

// runClock advances the queue's clock while this member is the leader.
//
// Leases must expire at the same command on all members, but the members' clocks differ. So the queue has a logical
// clock that commands advance: a tick is one second. A tick is proposed one second after this member saw the time that
// it increments, and has no effect if that time has changed. So ticks are at least a second apart, across leader
// changes and retries, and no lease expires early. Without a leader, the clock stops.
func runClock(ctx context.Context, node *balsa.Node[command, result], q *queue) {
	for {
		now := q.time()
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return
		}
		// The clock matters only while a job is taken. An idle queue writes nothing to the log.
		_, taken := q.count()
		if s := node.Status(); taken > 0 && s.Leader == s.ID {
			node.Propose(ctx, command{Do: tick, Clock: now}) // after an error, the next round retries
		}
	}
}
