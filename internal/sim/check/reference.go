package check

import (
	"encoding/binary"
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/raft"
)

// The log alone determines which commands the state machines must apply: all of them, except session commands that are
// duplicates or that can no longer be deduplicated (thesis §6.3). This file is a minimal reference model of package
// host's session table. Agreement among the members is not enough, because all of them could skip a command, or evict a
// session that is in use.

// reference is the model's state after the entries committed so far.
type reference struct {
	entries   map[entryID]logEntry // seen, but not committed yet
	limits    host.SessionLimits
	sessions  []openSession // least recently used first
	responses int           // stored responses, across all sessions
	due       []raft.Index  // commands that must be applied but have not been yet; ascending
	skipped   map[raft.Index]skipReason
}

// logEntry is the session information in a command entry.
type logEntry struct {
	kind   byte // zero for a command outside any session
	limits host.SessionLimits
	tag    host.SessionCommand
}

// The kinds of entries that concern sessions, as in docs/internals/formats.md.
const (
	entryRegister byte = iota + 1
	entryCommand
	entryEnd
	_ // a command version
	entryRegisterID
)

// sessionKindOffset is the offset of a session entry's kind: after the zero marker and the proposal header.
const sessionKindOffset = 8 + host.HeaderBytes

// openSession is a registered session.
type openSession struct {
	id     raft.Index
	wanted uint64   // the client no longer needs responses to lower serial numbers
	serial []uint64 // serial numbers of the applied commands, from wanted on
}

// skipReason is why a command must not be applied.
type skipReason string

// observe records an entry that was not seen before.
func (f *reference) observe(e *raft.Entry) {
	le := binary.LittleEndian
	if e.Type != raft.EntryCommand || len(e.Data) < host.HeaderBytes {
		return
	}
	var entry logEntry
	if le.Uint64(e.Data) == 0 {
		fields := e.Data[sessionKindOffset+1:]
		switch entry.kind = e.Data[sessionKindOffset]; entry.kind {
		case entryRegister, entryRegisterID:
			entry.tag.Session = e.Index
			if entry.kind == entryRegisterID {
				entry.tag.Session = raft.Index(le.Uint64(fields[20:]))
			}
			entry.limits = host.SessionLimits{
				SessionsMax: le.Uint32(fields), OpenMax: le.Uint32(fields[4:]), ResponsesMax: le.Uint32(fields[8:]),
			}
		case entryCommand:
			entry.tag = host.SessionCommand{
				Session: raft.Index(le.Uint64(fields)), Serial: le.Uint64(fields[8:]), Wanted: le.Uint64(fields[16:]),
			}
		case entryEnd:
			entry.tag.Session = raft.Index(le.Uint64(fields))
		}
	}
	f.entries[entryID{e.Index, e.Term}] = entry
}

// commit records that an entry is committed.
func (f *reference) commit(at entryID) {
	entry, ok := f.entries[at]
	if !ok {
		return // not a command
	}
	delete(f.entries, at)
	switch entry.kind {
	case entryRegister, entryRegisterID:
		f.register(entry.tag.Session, entry.limits)
	case entryEnd:
		f.sessions = slices.DeleteFunc(f.sessions, func(s openSession) bool {
			if s.id != entry.tag.Session {
				return false
			}
			f.responses -= len(s.serial)
			return true
		})
	case entryCommand:
		if reason := f.admit(entry.tag); reason != "" {
			f.skipped[at.index] = reason
			return
		}
		fallthrough
	default:
		f.due = append(f.due, at.index)
	}
}

// register opens a session, unless its ID is in use.
func (f *reference) register(id raft.Index, l host.SessionLimits) {
	if f.hasSession(id) {
		return
	}
	f.limits = l
	for len(f.sessions) > 0 && (len(f.sessions) >= int(l.SessionsMax) || f.responses > int(l.ResponsesMax)) {
		f.evictOldest()
	}
	f.sessions = append(f.sessions, openSession{id: id})
}

// admit records a session command. It returns why the command must be skipped, or "" if it must be applied.
func (f *reference) admit(c host.SessionCommand) skipReason {
	k := slices.IndexFunc(f.sessions, func(s openSession) bool { return s.id == c.Session })
	if k < 0 {
		return "its session no longer exists"
	}
	s := f.sessions[k]
	f.sessions = append(slices.Delete(f.sessions, k, k+1), s)
	used := &f.sessions[len(f.sessions)-1]
	used.wanted = max(s.wanted, c.Wanted)
	used.serial = slices.DeleteFunc(slices.Clone(s.serial), func(n uint64) bool { return n < used.wanted })
	f.responses -= len(s.serial) - len(used.serial)
	switch {
	case c.Serial < used.wanted:
		return "its response is no longer wanted"
	case slices.Contains(used.serial, c.Serial):
		return "it was already applied"
	case c.Serial-used.wanted >= uint64(f.limits.OpenMax):
		return "its serial number is too far ahead"
	}
	used.serial = append(used.serial, c.Serial)
	for f.responses++; f.responses > int(f.limits.ResponsesMax) && len(f.sessions) > 1; {
		f.evictOldest()
	}
	return ""
}

// hasSession reports whether a session is registered, and neither ended nor evicted.
func (f *reference) hasSession(id raft.Index) bool {
	return slices.ContainsFunc(f.sessions, func(s openSession) bool { return s.id == id })
}

func (f *reference) evictOldest() {
	f.responses -= len(f.sessions[0].serial)
	f.sessions = f.sessions[1:]
}

// checkFirstApply is called when a state machine is the first to apply the command at i. All earlier commands that were
// due must have been applied.
func (c *Checker) checkFirstApply(m *cluster.Member, i raft.Index) {
	f := &c.reference
	if reason := f.skipped[i]; reason != "" {
		c.W.Fail("Session", "n%d applies entry %d, which must be skipped: %s", m.ID, i, string(reason))
	}
	n := 0
	for n < len(f.due) && f.due[n] <= i {
		if at := f.due[n]; !c.Committed[at-1].applied {
			c.W.Fail("State Machine Safety", "n%d applies entry %d, but no member has applied the earlier entry %d",
				m.ID, i, at)
		}
		n++
	}
	f.due = f.due[n:]
}
