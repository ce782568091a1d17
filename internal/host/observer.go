package host

import (
	"github.com/balsa-raft/balsa/internal/recording"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// Observer is notified of events inside a host, synchronously, by the part in which they occur. It must not block or
// call the host. It must not retain its arguments, except for entries, which are immutable.
type Observer interface {
	// Event reports an event of a core. Called by the shard.
	Event(g raft.GroupID, e raft.Event)
	// Saving reports that a batch is about to be written, so a crash may leave it on disk. Called by the writer.
	Saving(batch []wal.Save)
	// Saved reports that the batch is durable, before the cores learn of it. Called by the writer.
	Saved(batch []wal.Save)
}

// Record records the group's core on t, from the shard's next step on. The tape ends at the latest when the group
// stops. A quiescent group wakes once, and can quiesce again while it is recorded.
func (g *Group) Record(t *recording.Tape) { g.wait(recordRequest{t}) }
