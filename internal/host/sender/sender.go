package sender

import (
	"cmp"
	"log/slog"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/base/flow"
	"github.com/balsa-raft/balsa/internal/host/queue"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
)

// Host is what a Sender needs of its member.
type Host interface {
	// Err is not nil once the member has stopped.
	Err() error
	// Send never blocks, and may lose the packet.
	Send(to raft.NodeID, p wire.Packet)
	// Appended returns how many bytes of entries all logs have received.
	Appended() uint64
	// LastAppended returns the group whose log has received the latest of them, or nil.
	LastAppended() Replica
	// Outgoing returns the store of outgoing snapshots, or nil if no group can have metadata-only snapshots.
	Outgoing() *snapshot.Store
}

// Config configures a Sender.
type Config struct {
	ID        raft.NodeID
	Snapshots *snapshot.Store
	Logger    *slog.Logger
	Meter     trace.Meter // may be nil

	// As in host.CompactionOptions.
	ChunkBytes                          int
	BytesPerSecond, EntryBytesPerSecond int64
}

// Sender owns the transfers of all groups.
type Sender struct {
	config   Config
	host     Host
	inbox    *queue.Inbox[work]
	batch    []work // scratch
	streams  []*stream
	loads    []loadWork  // pending; at most one for each member and group
	prepared []*outgoing // for each group at most one snapshot and one checkpoint
	probes   []*probe    // at most one for each member and group
	chunk    []byte      // scratch

	chunks  tokenBucket
	served  uint64 // chunks so far
	entries tokenBucket
	growth  growthRate // of the log, in bytes per second
	pace    commitPace

	compressed []byte // the buffer of compressChunk
}

type loadWork struct {
	group *Group
	load  raft.Load
}

// New returns an idle Sender.
func New(c Config, host Host) *Sender {
	c.ChunkBytes = cmp.Or(c.ChunkBytes, flow.WindowMax/StreamWindow) // so large that only flow.Window limits
	return &Sender{config: c, host: host, inbox: queue.NewInbox[work]()}
}

// Step sends as much as the rate limits allow. It reports whether there is more to do immediately.
func (s *Sender) Step(now time.Duration) (more bool) {
	s.batch = s.inbox.Take(s.batch)
	for _, do := range s.batch {
		do(now)
	}
	grown := s.growth.rate(s.host.Appended(), now)
	paced := s.pace.update(s.host, now)
	s.loadEntries(grown, paced, now)
	options := &s.config
	rate := cmp.Or(options.BytesPerSecond, max(snapshotBytesPerSecond, SnapshotRateFactor*grown))
	burst := StreamWindow * int64(min(options.ChunkBytes, flow.ChunkMax))
	s.chunks.refill(cmp.Or(options.BytesPerSecond, max(rate, paced)), burst, now)
	s.checkCheckpoints(now)
	// Serve the least recently served stream first. Otherwise an unresponsive member could take all tokens as they
	// accrue.
	slices.SortStableFunc(s.streams, func(a, b *stream) int { return cmp.Compare(a.served, b.served) })
	s.streams = slices.DeleteFunc(s.streams, func(st *stream) bool { return !s.advance(st, rate, now) })
	s.expireOutgoing(now)
	if len(s.streams) == 0 {
		s.chunk, s.compressed = nil, nil
	}
	return !s.inbox.Empty()
}

// loadEntries reads as many entries as the rate limit allows. grown is the growth of the log in bytes per second. paced
// is the rate of the commitPace.
func (s *Sender) loadEntries(grown, paced int64, now time.Duration) {
	rate := cmp.Or(s.config.EntryBytesPerSecond, max(entryBytesPerSecond, paced))
	s.entries.refill(max(rate, entryRateFactor*grown), 0, now)
	n := 0
	for n < len(s.loads) && s.entries.bytes > 0 {
		// Charge the bytes that were read, not MaxBytes: a member that has nearly caught up makes many small requests.
		g, load := s.loads[n].group, s.loads[n].load
		bytes := g.replica.Load(load)
		s.entries.bytes -= bytes
		if paced > 0 || !g.isReadReplica(load.For) { // a read replica is paced only after its snapshot
			s.pace.use(now)
			s.pace.bytes += bytes
		}
		n++
	}
	s.loads = slices.Delete(s.loads, 0, n)
}

// Busy reports whether there is something to send. If so, Step must be called periodically.
func (s *Sender) Busy() bool { return len(s.streams)+len(s.loads)+len(s.prepared)+len(s.probes) > 0 }

// Stats describes a Sender.
type Stats struct {
	Streams []StreamStats // in progress
	Chunks  uint64        // sent since the start
}

// StreamStats is the progress of a transfer.
type StreamStats struct {
	Index             raft.Index // of the snapshot
	Size, Sent, Acked uint64     // in bytes
}

// Stats returns the current figures.
func (s *Sender) Stats() Stats {
	stats := Stats{Chunks: s.served}
	for _, st := range s.streams {
		stats.Streams = append(stats.Streams, StreamStats{st.file.Meta().Index, st.size(), st.sent, st.acked})
	}
	return stats
}

// barrier releases the sender's resources for a group.
func (s *Sender) barrier(g *Group) {
	s.streams = slices.DeleteFunc(s.streams, func(st *stream) bool {
		if st.group == g {
			st.file.Close()
		}
		return st.group == g
	})
	s.loads = slices.DeleteFunc(s.loads, func(w loadWork) bool { return w.group == g })
	s.forgetOutgoing(g)
	g.replica.Drained()
}

// Close closes the files that are being sent.
func (s *Sender) Close() {
	for _, st := range s.streams {
		st.file.Close()
	}
	s.streams = nil
	for _, o := range s.prepared {
		if o.source != nil {
			o.source.Close()
		}
	}
	s.prepared = nil
}
