// Package session is the session table, which deduplicates retried commands (thesis §6.3), and its formats in the log
// and in snapshots.
//
// A log entry registers a session under a random ID, which no other cluster has given to a client. The client numbers
// its commands, and sends with each the lowest serial whose response it still wants. The table is a second state
// machine beside each group's own. For every entry it decides whether the command is applied, and it stores the
// responses that are still wanted.
//
// Its decisions must be equal on all members, so they depend only on the headers of the entries so far. They use no
// clock and no local setting: the limits come with each registration. Nor do they depend on responses, which a member
// with a durable state machine loses at a restart.
package session

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/base/must"
	"github.com/balsa-raft/balsa/raft"
)

// Limits bound the table. They are replicated in the log, so that all members use the same ones. host.SessionLimits
// documents the fields.
type Limits struct {
	SessionsMax      uint32
	OpenMax          uint32
	ResponsesMax     uint32
	ResponseBytesMax uint64
}

// OpenMax is the default of Limits.OpenMax.
const OpenMax = 1 << 10

// WithDefaults returns l with the default for each zero field.
func (l Limits) WithDefaults() Limits {
	if l.SessionsMax == 0 {
		l.SessionsMax = 1 << 16
	}
	if l.OpenMax == 0 {
		l.OpenMax = OpenMax
	}
	if l.ResponsesMax == 0 {
		l.ResponsesMax = 1 << 18
	}
	l.ResponsesMax = max(l.ResponsesMax, l.OpenMax)
	if l.ResponseBytesMax == 0 {
		l.ResponseBytesMax = 64 << 20
	}
	return l
}

// Tag identifies a command of a session. The fields are those of host.SessionCommand, which documents them.
type Tag struct {
	Session raft.Index
	Serial  uint64
	Wanted  uint64
}

// Table is the sessions of one group, with LRU eviction. It is not safe for concurrent use.
//
// Invariant: the list from oldest to newest has every session of byID once, in the order of the last entries that named
// them.
type Table struct {
	limits         Limits
	byID           map[raft.Index]*session
	oldest, newest *session
	responses      int         // number of responses in all sessions
	bytes          uint64      // their total size
	order          []*Response // those with bytes, in apply order; some may be evicted
	version        uint32      // the newest command version; zero means 1
}

// session is one client's row of the table. The client numbers its commands with serials.
type session struct {
	id        raft.Index  // as the entry that registered it has set it
	wanted    uint64      // the lowest serial whose response the client may still need
	responses []*Response // by ascending serial, from wanted on

	older, newer *session // its neighbors in the order of their last use, by which sessions are evicted
}

// Response records that a command was applied, and what the state machine replied.
type Response struct {
	serial  uint64
	index   raft.Index // the entry at which the command was applied
	state   responseState
	bytes   []byte
	evicted bool
}

type responseState uint8

const (
	responseNone responseState = iota // the state machine gave none
	responseKept
	responseLost // it was too large, or is not known on this member
)

// Keep stores the response. The table takes ownership of b.
func (a *Response) Keep(b []byte) { a.state, a.bytes = responseKept, b }

// Lose records that there is a response, but that it cannot be stored.
func (a *Response) Lose() { a.state, a.bytes = responseLost, nil }

// Index returns the index of the entry at which the command was applied.
func (a *Response) Index() raft.Index { return a.index }

// Stored returns the response's bytes. ok is false if the state machine gave none, or if they are lost.
func (a *Response) Stored() (b []byte, ok bool) { return a.bytes, a.state == responseKept }

// Lost reports whether there was a response that is no longer known.
func (a *Response) Lost() bool { return a.state == responseLost }

// NewTable returns a table without sessions.
func NewTable() Table { return Table{byID: map[raft.Index]*session{}} }

// Register adds a session, and makes l the limits of the table. If the ID is in use, it changes nothing.
func (t *Table) Register(id raft.Index, l Limits) Verdict {
	//mutant:false session-id-shared
	if t.byID[id] != nil {
		return IDInUse
	}
	t.limits = l
	for len(t.byID) > 0 &&
		(uint64(len(t.byID)) >= uint64(l.SessionsMax) || uint64(t.responses) > uint64(l.ResponsesMax)) {
		t.evict(t.oldest)
	}
	t.add(&session{id: id})
	return Apply
}

func (t *Table) add(s *session) {
	t.byID[s.id] = s
	t.link(s)
}

func (t *Table) link(s *session) {
	s.older = t.newest
	if s.older == nil {
		t.oldest = s
	} else {
		s.older.newer = s
	}
	t.newest = s
}

func (t *Table) unlink(s *session) {
	if s.older == nil {
		t.oldest = s.newer
	} else {
		s.older.newer = s.newer
	}
	if s.newer == nil {
		t.newest = s.older
	} else {
		s.newer.older = s.older
	}
	s.older, s.newer = nil, nil
}

// end removes a session, if it exists.
func (t *Table) end(id raft.Index) {
	if s := t.byID[id]; s != nil {
		t.evict(s)
	}
}

// evict removes a session. Its commands are rejected from then on, because it is unknown which of them were applied.
func (t *Table) evict(s *session) {
	t.drop(s, len(s.responses))
	t.unlink(s)
	delete(t.byID, s.id)
}

// drop removes the first n responses of a session.
func (t *Table) drop(s *session, n int) {
	for _, a := range s.responses[:n] {
		t.bytes -= uint64(len(a.bytes))
		a.evicted = true
	}
	t.responses -= n
	s.responses = slices.Delete(s.responses, 0, n)
}

// Verdict is the table's decision about a command or a registration.
type Verdict uint8

const (
	Apply      Verdict = iota // it is new
	Duplicate                 // it was applied before
	Expired                   // its session is unknown
	Released                  // it may have been applied; its client no longer wants the response
	WindowFull                // its serial is too far ahead
	IDInUse                   // it registers an ID that another session has
)

// Admit decides on the command at i, and returns its response. If the verdict is Apply, the state machine has yet to
// set the response.
func (t *Table) Admit(i raft.Index, c Tag) (Verdict, *Response) {
	s := t.byID[c.Session]
	if s == nil {
		return Expired, nil
	}
	t.unlink(s)
	t.link(s)
	if c.Wanted > s.wanted {
		s.wanted = c.Wanted
		n, _ := s.find(c.Wanted)
		t.drop(s, n)
	}
	//mutant:false released-command-reapplied
	if c.Serial < s.wanted {
		return Released, nil
	}
	n, found := s.find(c.Serial)
	//mutant:false duplicate-command-reapplied
	if found {
		return Duplicate, s.responses[n]
	}
	if c.Serial-s.wanted >= uint64(t.limits.OpenMax) {
		return WindowFull, nil
	}
	a := &Response{serial: c.Serial, index: i}
	s.responses = slices.Insert(s.responses, n, a)
	for t.responses++; uint64(t.responses) > uint64(t.limits.ResponsesMax) && t.oldest != s; {
		t.evict(t.oldest)
	}
	return Apply, a
}

func (s *session) find(serial uint64) (int, bool) {
	return slices.BinarySearchFunc(s.responses, serial, func(a *Response, serial uint64) int {
		switch {
		case a.serial < serial:
			return -1
		case a.serial > serial:
			return 1
		}
		return 0
	})
}

// Lookup returns what the table knows of a command, and changes nothing.
func (t *Table) Lookup(c Tag) (Verdict, *Response) {
	s := t.byID[c.Session]
	switch {
	case s == nil:
		return Expired, nil
	case c.Serial < s.wanted:
		return Released, nil
	}
	if n, found := s.find(c.Serial); found {
		return Duplicate, s.responses[n]
	}
	return Apply, nil
}

// Store accounts for a response that the state machine has set, and drops the oldest ones beyond the limit.
func (t *Table) Store(a *Response) {
	if a.evicted || a.state != responseKept {
		return // nothing to store: only a pending local proposal may still need it
	}
	if uint64(len(a.bytes)) > t.limits.ResponseBytesMax/8 {
		a.Lose()
		return
	}
	t.bytes += uint64(len(a.bytes))
	t.order = append(t.order, a)
	for t.bytes > t.limits.ResponseBytesMax {
		must.Be1(len(t.order) > 0, "%d bytes of responses are counted, so the eviction list must not be empty", t.bytes)
		if oldest := t.order[0]; !oldest.evicted {
			t.bytes -= uint64(len(oldest.bytes))
			oldest.Lose()
		}
		t.order[0] = nil
		t.order = t.order[1:]
	}
	if len(t.order) > 2*t.responses+64 {
		t.order = slices.DeleteFunc(t.order, func(a *Response) bool { return a.evicted })
	}
}

// Process applies a session entry to the table. For a command it also returns the response.
func (t *Table) Process(e *raft.Entry) (s Entry, verdict Verdict, a *Response, err error) {
	s, err = decodeEntry(e)
	if err != nil {
		return s, verdict, nil, err
	}
	switch s.Kind {
	case KindRegister, KindRegisterID:
		verdict = t.Register(s.Tag.Session, s.Limits)
	case KindEnd:
		t.end(s.Tag.Session)
	case KindVersion:
		t.version = max(t.version, s.Version)
	case KindCommand:
		verdict, a = t.Admit(e.Index, s.Tag)
	}
	return s, verdict, a, nil
}

// Len returns the number of sessions.
func (t *Table) Len() int { return len(t.byID) }

// Bytes returns the size of the stored responses.
func (t *Table) Bytes() uint64 { return t.bytes }

// Version returns the newest command version that the log has announced. Zero means 1.
func (t *Table) Version() uint32 { return t.version }
