package sender

import (
	"errors"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// A member whose newest snapshot has only metadata has none to send. When another member needs one, it takes a full
// outgoing snapshot, which all lagging members share. That is in a directory of its own, and is never used for
// recovery, so it can be removed as soon as no member needs it, and at each start. Members that can restore a
// checkpoint share one of those instead: see checkpoint.go.

// outgoing is a full snapshot or a checkpoint that was taken for other members.
type outgoing struct {
	group     *Group
	meta      snapshot.Meta
	receivers []raft.NodeID // members that have requested it and have not received all of it
	lastUsed  time.Duration // when one of them last requested it, or when its stream ended

	source  *checkpoint.Source // nil: it is a snapshot
	checked time.Duration      // see checkCheckpoints
	removed bool
}

// isOutdated reports whether a member that needs minIndex could not continue from o.
func (o *outgoing) isOutdated(minIndex raft.Index) bool {
	logStart := o.group.replica.Status().FirstIndex - 1
	return o.meta.Index < max(minIndex, logStart)
}

// OutgoingTimeout is how long an outgoing snapshot is kept for unresponsive members that have part of it. One that has
// restarted meanwhile resumes where it stopped.
const OutgoingTimeout = 10 * time.Minute

var (
	errSmall      = errors.New("the newest snapshot has only metadata")
	errNoOutgoing = errors.New("there is no full snapshot to send")
)

// openOutgoing gives a stream the group's outgoing snapshot or checkpoint. If there is none at minIndex or later, it
// asks the applier for one.
func (s *Sender) openOutgoing(st *stream, minIndex raft.Index, now time.Duration) error {
	isCheckpoint, err := s.acceptsCheckpoint(st, minIndex, now)
	if err != nil {
		return err
	}
	g := st.group
	o := s.outgoingOf(g, isCheckpoint)
	if o != nil && o.isOutdated(minIndex) {
		s.removeOutgoing(o) // a member that restored it would need another one
		o = nil
	}
	switch {
	case o == nil && isCheckpoint:
		s.requestCheckpoint(g, minIndex)
		return errNoOutgoing
	case o == nil:
		s.requestSnapshot(g, minIndex, now)
		return errNoOutgoing
	case isCheckpoint:
		st.file = checkpointFile{o.source, o.meta}
		if s.probeOf(g, st.peer).decompresses {
			st.compressor = g.checkpoints.Compressor()
		}
	default:
		st.file, err = s.host.Outgoing().Stream(o.meta)
		if err != nil {
			s.removeOutgoing(o)
			return err
		}
	}
	if !slices.Contains(o.receivers, st.peer) {
		o.receivers = append(o.receivers, st.peer)
	}
	st.outgoing, o.lastUsed = o, now
	return nil
}

// requestSnapshot asks for a full snapshot, at most once per RepairPause.
func (s *Sender) requestSnapshot(g *Group, minIndex raft.Index, now time.Duration) {
	if now < g.nextRepair {
		return
	}
	g.nextRepair = now + RepairPause
	if s.host.Outgoing() == nil { // this member takes full snapshots for itself, and a new one will do
		g.replica.ReplaceSnapshot(minIndex)
	} else {
		g.replica.TakeOutgoing(minIndex)
	}
}

func (s *Sender) outgoingOf(g *Group, isCheckpoint bool) *outgoing {
	for _, o := range s.prepared {
		if o.group == g && (o.source != nil) == isCheckpoint {
			return o
		}
	}
	return nil
}

// addOutgoing registers an outgoing snapshot that the snapshotter has written.
func (s *Sender) addOutgoing(g *Group, m snapshot.Meta, now time.Duration) {
	if o := s.outgoingOf(g, false); o != nil {
		s.removeOutgoing(o)
	}
	s.prepared = append(s.prepared, &outgoing{group: g, meta: m, lastUsed: now})
}

// outgoingSent handles the end of a stream, which may have been that of an outgoing snapshot.
func (s *Sender) outgoingSent(st *stream, now time.Duration) {
	s.probes = slices.DeleteFunc(s.probes, func(p *probe) bool { return p.group == st.group && p.peer == st.peer })
	o := s.outgoingOf(st.group, st.isCheckpoint())
	if o == nil || o.meta.Index != st.file.Meta().Index {
		return
	}
	o.lastUsed = now
	// A member that has rejected a checkpoint has nothing to resume, and a new checkpoint may be small enough for it.
	if st.acked < st.size() && !st.rejected {
		return
	}
	o.receivers = slices.DeleteFunc(o.receivers, func(id raft.NodeID) bool { return id == st.peer })
	if len(o.receivers) == 0 || st.rejected && s.isRejectedByAll(o) {
		s.removeOutgoing(o)
	}
}

// isRejectedByAll reports whether every member that waits for a checkpoint is rejecting it.
func (s *Sender) isRejectedByAll(o *outgoing) bool {
	for _, id := range o.receivers {
		if st := s.find(o.group, id); st == nil || !st.rejected {
			return false
		}
	}
	return true
}

// verifyOutgoing is verifyRejected for an outgoing snapshot. A corrupt one is removed, and the member asks again.
func (s *Sender) verifyOutgoing(st *stream, now time.Duration) {
	meta := st.file.Meta()
	o := s.outgoingOf(st.group, false)
	if o != nil && o.meta.Index == meta.Index {
		err := directory.VerifySnapshot(s.host.Outgoing(), meta, st.group.replica.Err)
		if err == nil || st.group.replica.Err() != nil {
			return
		}
		s.config.Logger.Error("outgoing snapshot is corrupt; taking a new one",
			"group", uint64(st.group.id), "error", err)
		s.removeOutgoing(o)
	}
	st.abort(now)
}

// expireOutgoing removes the outgoing snapshots and the probes that have timed out.
func (s *Sender) expireOutgoing(now time.Duration) {
	s.probes = slices.DeleteFunc(s.probes, func(p *probe) bool { return now-p.requestedAt > StreamTimeout })
	for _, o := range slices.Clone(s.prepared) {
		inUse := slices.ContainsFunc(s.streams, func(st *stream) bool { return st.group == o.group })
		if !inUse && now-o.lastUsed > OutgoingTimeout {
			s.removeOutgoing(o)
		}
	}
}

// forgetOutgoing removes all that was prepared for the members of a group that is leaving.
func (s *Sender) forgetOutgoing(g *Group) {
	s.probes = slices.DeleteFunc(s.probes, func(p *probe) bool { return p.group == g })
	for _, o := range slices.Clone(s.prepared) {
		if o.group == g {
			s.removeOutgoing(o)
		}
	}
}

// removeOutgoing removes an outgoing snapshot. If it is still being sent, its file is deleted afterwards. The streams
// of a checkpoint end immediately.
func (s *Sender) removeOutgoing(o *outgoing) {
	s.prepared = slices.DeleteFunc(s.prepared, func(other *outgoing) bool { return other == o })
	o.removed = true
	if o.source != nil {
		o.source.Close()
		return
	}
	if err := s.host.Outgoing().Remove(o.meta); err != nil {
		s.config.Logger.Warn("failed to remove outgoing snapshot",
			"group", uint64(o.group.id), "index", uint64(o.meta.Index), "error", err)
	}
}
