package check

import (
	"bytes"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/record"
)

// Opened records that a client starts a command in a session.
func (c *Checker) Opened(value uint64, session raft.Index) { c.sessionOf[value] = session }

// Expired records that a client was told that its session has expired. From now on none of the session's commands
// takes effect, on any member.
func (c *Checker) Expired(session raft.Index) { c.gone[session] = true }

// Replied records what a state machine has replied to a session's command.
func (c *Checker) Replied(value uint64, answer []byte) {
	was, ok := c.answers[value]
	c.answers[value] = answer
	switch {
	case ok && !bytes.Equal(was, answer):
		c.W.Fail("State Machine Safety", "the write of %d is answered with %x, and elsewhere with %x",
			record.WriteOf(value), answer, was)
	case !ok && c.gone[c.sessionOf[value]]:
		c.W.Fail("Session", "the write of %d takes effect, and its session %d had expired",
			record.WriteOf(value), c.sessionOf[value])
	}
}

// Answered records which response a client is given.
func (c *Checker) Answered(op *record.Call, tries int, answer []byte, kept bool) {
	want, ok := c.answers[op.Value]
	at := c.written[op.Value]
	if !ok || at != op.Index || !bytes.Equal(answer, want) || kept != (want != nil) {
		c.W.Fail("Session", "%v, try %d, is answered with %x at %d; it was executed at %d and answered with %x",
			op, tries, answer, op.Index, at, want)
	}
}

// TooMuch records that a client was told that its response is lost. That happens only for lack of space.
func (c *Checker) TooMuch(value uint64) {
	if !c.repliesMayDiffer() {
		c.W.Fail("Session", "the answer to the write of %d was lost, and there is room", record.WriteOf(value))
	}
}

// Refuse records that a client was told that its value will never be written.
func (c *Checker) Refuse(value uint64) {
	c.refused[value] = true
	if at, ok := c.written[value]; ok {
		c.W.Fail("Outcome", "the write of %d is refused, and has taken effect at entry %d", record.WriteOf(value), at)
	}
}

// SessionsAt compares the tables of sessions in all snapshots at an index. They differ at most in responses that
// were lost.
func (c *Checker) SessionsAt(m *cluster.Member, i raft.Index, table []byte) {
	if !c.MatchesSnapshots(i, table) {
		c.W.Fail("Snapshot State", "the snapshot of n%d at %d has the sessions %x, and elsewhere it has %x",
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

// losesReplies reports whether the responses to sessions' commands are lost when a member restarts. They are if the
// state machine keeps its state, because then it does not apply those commands again.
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

// repliesMayDiffer reports whether members may have lost different responses. Lack of space is another cause: what is
// lost then depends on how many commands were applied together.
func (c *Checker) repliesMayDiffer() bool {
	return c.W.Knobs.Sessions.AnswerBytesMax > 0 || c.losesReplies()
}
