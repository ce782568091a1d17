package check

import (
	"bytes"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Opened records that a client starts a command in a session.
func (c *Checker) Opened(value uint64, session raft.Index) { c.sessionOf[value] = session }

// Expired checks that a session which was reported to its client as expired has been ended or evicted. From now on,
// none of its commands may take effect on any member.
func (c *Checker) Expired(session raft.Index) {
	c.expired[session] = true
	if c.reference.hasSession(session) {
		c.W.Fail("Session", "session %d is reported as expired, but is alive at entry %d", session, c.CommittedTo())
	}
}

// Replied records a state machine's response to a session command.
func (c *Checker) Replied(value uint64, response []byte) {
	was, ok := c.responses[value]
	c.responses[value] = response
	switch {
	case ok && !bytes.Equal(was, response):
		c.W.Fail("State Machine Safety", "the write of %d has response %x, but %x on another member",
			record.WriteOf(value), response, was)
	case !ok && c.expired[c.sessionOf[value]]:
		c.W.Fail("Session", "the write of %d takes effect after its session %d expired",
			record.WriteOf(value), c.sessionOf[value])
	}
}

// Responded checks the response that a client receives.
func (c *Checker) Responded(op *record.Call, tries int, response []byte, kept bool) {
	want, ok := c.responses[op.Value]
	at := c.written[op.Value]
	if !ok || at != op.Index || !bytes.Equal(response, want) || kept != (want != nil) {
		c.W.Fail("Session", "%v, attempt %d, got response %x at %d; it was applied at %d with response %x",
			op, tries, response, op.Index, at, want)
	}
}

// TooMuch checks a response that was reported as lost, which is allowed only if repliesMayDiffer.
func (c *Checker) TooMuch(value uint64) {
	if !c.repliesMayDiffer() {
		c.W.Fail("Session", "the response to the write of %d was lost although there was space for it",
			record.WriteOf(value))
	}
}

// Reject records that the write of a value was reported to its client as rejected.
func (c *Checker) Reject(value uint64) {
	c.rejected[value] = true
	if at, ok := c.written[value]; ok {
		c.W.Fail("Outcome", "the write of %d is rejected, but took effect at entry %d", record.WriteOf(value), at)
	}
}

// SessionsAt compares the session tables in all snapshots at an index. They may differ only in lost responses.
func (c *Checker) SessionsAt(m *cluster.Member, i raft.Index, table []byte) {
	if !c.MatchesSnapshots(i, table) {
		c.W.Fail("Snapshot State", "n%d's snapshot at %d has session table %x, but another has %x",
			m.ID, i, table, c.tables[i])
	}
	c.tables[i] = table
}

// MatchesSnapshots reports whether a session table is that of the snapshots at an index, if there are any.
func (c *Checker) MatchesSnapshots(i raft.Index, table []byte) bool {
	was, ok := c.tables[i]
	return !ok || c.SameSessions(was, table)
}

// SameSessions reports whether two session tables differ at most in responses that members may have lost.
func (c *Checker) SameSessions(a, b []byte) bool {
	return bytes.Equal(a, b) || c.repliesMayDiffer() && host.SameSessions(a, b)
}

// losesReplies reports whether a crash can lose the responses to session commands. It can with a durable state machine,
// which does not apply those commands again. results.go checks each such loss.
func (c *Checker) losesReplies() bool {
	if c.W.Knobs.Keeps {
		return true
	}
	for _, m := range c.W.Members {
		if m.Disk.Embedded != nil {
			return true
		}
	}
	return false
}

// repliesMayDiffer reports whether members may have lost different responses, to restarts or to the size limit. What
// the limit evicts depends on how commands were batched.
func (c *Checker) repliesMayDiffer() bool {
	return c.W.Knobs.Sessions.ResponseBytesMax > 0 || c.losesReplies()
}
