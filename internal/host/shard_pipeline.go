package host

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// On a short link, CPU and fsyncs limit the throughput, so calls wait for the batch in flight and form a larger one. On
// a long link that wait would cost up to a round trip, and save little. The pipeline depth is how many batches of reads
// or commands may be in flight: one for each batchInterval of the round trip. Busy groups share that, or
// thousands of them would stop batching when their own load delays the pings.

const (
	batchInterval = 500 * time.Microsecond
	// pipelineDepthMax bounds a burst of batches. Further calls wait, and form larger ones.
	pipelineDepthMax = 256
)

// pipeline caches a group's depth for one tick.
type pipeline struct {
	depth int
	at    uint64 // Shard.ticks
}

// busyGroups counts the groups that get new calls while others are in flight.
type busyGroups struct {
	current int // in this tick
	recent  int // a decaying maximum of earlier ticks
}

func (b *busyGroups) tick() { *b = busyGroups{recent: max(b.current, b.recent*15/16)} }

func (g *shardGroup) pipelineDepth() int {
	p := &g.pipeline
	if p.depth == 0 || p.at != g.shard.ticks {
		g.shard.busy.current++
		interval := batchInterval * time.Duration(max(g.shard.busy.current, g.shard.busy.recent))
		p.depth, p.at = int(min(max(g.roundTrip()/interval, 1), pipelineDepthMax)), g.shard.ticks
	}
	return p.depth
}

// isReadPipelineFull reports whether new reads must wait for the ReadIndex requests in flight. With a depth of one,
// they wait for any. On a long link they wait if the depth is reached, but only until batchInterval after the last
// request. Otherwise a burst would fill the pipeline, and the next read would wait for most of a round trip.
func (g *shardGroup) isReadPipelineFull(now time.Duration) bool {
	s := &g.readers
	switch {
	case len(s.requests) == 0:
		return false
	//mutant:true reads-wait-for-the-round-in-flight
	case g.pipelineDepth() == 1:
		return true
	}
	return len(s.requests) >= g.pipelineDepth() && now-s.requestedAt < batchInterval
}

// roundTrip returns the round trip to the nearest quorum, or to the leader if that is further. It is zero if the
// transport does not measure.
func (g *shardGroup) roundTrip() time.Duration {
	var toLeader time.Duration
	voters, toVoters := 0, make([]time.Duration, 1, 8) // the first is this member
	for _, m := range g.raft.Configuration().Members {
		if m.Suffrage != raft.Voter {
			continue
		}
		voters++
		took, known := g.host.transport.RoundTrip(m.ID)
		if known {
			toVoters = append(toVoters, took)
		}
		if m.ID == g.raft.Leader() {
			toLeader = took
		}
	}
	slices.Sort(toVoters)
	return max(toLeader, toVoters[min(voters/2, len(toVoters)-1)])
}
