package host

import (
	"github.com/balsa-raft/balsa/internal/host/walwriter"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
)

// writerLink implements walwriter.Log and walwriter.Host. The writer's goroutine calls it.
type writerLink struct{ host *Host }

func newWriter(h *Host) *walwriter.Writer[*Group] {
	return walwriter.New[*Group](writerLink{h}, writerLink{h}, h.config.Log.SegmentBytes)
}

func (l writerLink) Err() error                        { return l.host.Err() }
func (l writerLink) Fail(err error)                    { l.host.fail(err) }
func (l writerLink) NoteMembers(id raft.GroupID) error { return l.host.repairs.NoteMembers(id) }
func (l writerLink) WakePreparer()                     { l.host.preparer.wake() }
func (l writerLink) Drained(g *Group)                  { l.host.registry.left(g) }

func (l writerLink) Append(saves []wal.Save) error {
	h, observer := l.host, l.host.config.Observer
	if observer != nil {
		observer.Saving(saves)
	}
	if h.config.Tracer != nil {
		h.hopSaves(trace.Begun, saves)
	}
	if err := h.log.Append(saves); err != nil {
		return err
	}
	h.reverts.Advance(h.log.Position())
	if h.config.Tracer != nil {
		h.hopSaves(trace.Synced, saves)
	}
	if observer != nil {
		observer.Saved(saves)
	}
	return nil
}

func (l writerLink) Persisted(g *Group, seq uint64) (wake bool) {
	wake, _ = l.host.shard.inbox.Add(input{kind: inputPersisted, group: g, seq: seq}, 0, 0)
	return wake
}

func (l writerLink) WakeShard(inline bool) {
	if inline {
		l.host.shard.stepInline()
	} else {
		l.host.shard.inbox.Wake()
	}
}
