package check

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/host/hosterr"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// A member that has applied a session command must keep its response for as long as the client wants it. Only the size
// limit, corruption, another disk, or the crash of a durable state machine that stores no results may take it away.

// heldResponses are the responses that a member must have.
type heldResponses struct {
	since map[uint64]time.Duration // by value: when the member applied the command
	disk  *memfs.FS                // the disk on which they survive the last process; nil if they need not

	isRecovered bool // the running process has started, so since is about its disk
}

var held = cluster.NewNote[heldResponses]()

// Holds records that a member has applied the session command that writes a value.
func Holds(m *cluster.Member, value uint64) {
	h := held.Of(m)
	if h.since == nil {
		h.since = map[uint64]time.Duration{}
	}
	h.since[value] = m.W.Now
}

// KeepsResponses records whether the responses of a process that has died must survive it.
func KeepsResponses(m *cluster.Member) {
	h := held.Of(m)
	h.disk = nil
	if m.SavedResults || cluster.StoresResults(m.W) && h.isRecovered {
		h.disk = m.Disk.FS
	}
	h.isRecovered = false
}

// RecoveredResponses forgets the responses that a starting process need not have.
func RecoveredResponses(m *cluster.Member) {
	c, h := CheckerOf(m.W), held.Of(m)
	isIntact := h.disk == m.Disk.FS && !m.Disk.MayReport && !cluster.HadRot(m) && len(m.Disk.Lost) == 0
	maps.DeleteFunc(h.since, func(value uint64, _ time.Duration) bool {
		return !isIntact || c.written[value] > m.Machine.Applied
	})
	h.isRecovered = true
}

// ResponseLost checks the error with which a member reports that the response to a session command is lost.
func (c *Checker) ResponseLost(m *cluster.Member, value, serial uint64, err error) {
	c.TooMuch(value)
	if c.W.Knobs.Sessions.ResponseBytesMax > 0 || !c.IsRemembered(c.sessionOf[value], serial) || m.Group == nil {
		return
	}
	if _, has := held.Of(m).since[value]; has {
		c.W.Fail("Session", "n%d has lost the response to the write of %d, which it must keep",
			m.ID, record.WriteOf(value))
	}
	if !errors.Is(err, hosterr.ErrNoMemberHasResult) { // the network may have dropped every query
		return
	}
	for _, peer := range m.Group.Configuration().Members {
		if c.hasHeldSince(peer.ID, value, m.Started) {
			c.W.Fail("Session", "n%d reports that no member has the response to the write of %d, but n%d has it",
				m.ID, record.WriteOf(value), peer.ID)
		}
	}
}

// IsRemembered reports whether a session command was applied, and its response has not been released since.
func (c *Checker) IsRemembered(session raft.Index, serial uint64) bool {
	return slices.ContainsFunc(c.reference.sessions, func(s openSession) bool {
		return s.id == session && slices.Contains(s.serial, serial)
	})
}

// hasHeldSince reports whether a running member has had a response since a given time.
func (c *Checker) hasHeldSince(id raft.NodeID, value uint64, t time.Duration) bool {
	m := c.W.Member(id)
	since, has := held.Of(m).since[value]
	return m.Group != nil && has && since <= t
}
