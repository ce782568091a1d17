package kv

import (
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/auth"
)

// Store is the state machine. Balsa applies commands to it. Any goroutine may read from it at any time. Its keys
// are in memory, or on disk with package disk. The replicated log makes them durable: at startup a member applies
// whatever its store lacks.
type Store struct {
	// mu guards the memory of everything below. Consistency comes from the revisions: see view.
	mu sync.RWMutex

	state

	shown     revisions // what readers see: on a disk, what the command being applied has changed is not there yet
	shownAuth atomic.Pointer[auth.State]
	shownKeys int // how many there are at the shown revision

	applying view  // of the command being applied; a local one would be allocated for each
	sub      int32 // how many changes the command being applied has made
	work     int   // how many commands were applied since readers could have the lock

	digester digester // of the command being applied

	pins   pins // has a lock of its own
	glance glance

	listeners []chan<- struct{} // see Notify

	counters counters
	observer func(c Command, rejection error, took time.Duration) // see Observe
}

var _ balsa.StateMachine[Command, Response] = (*Store)(nil)

// state is what the commands have made. Restore replaces it as a whole.
type state struct {
	current   int64  // the revision of the last command that changed something
	compacted int64  // the revision of the last compaction; -1: none
	keys      *index // a view that was opened before a Restore keeps the old one
	changes   changeLog
	disk      *onDisk // nil: the keys are in memory
	bytes     int64
	members   map[uint64]MemberAttributes
	leases    leases
	alarms    alarms
	auth      *auth.State // nil: there has never been a command about users
}

// revisions are how far a store has come.
type revisions struct{ current, compacted int64 }

// show has readers see what was applied. The rights come first: see Auth.
func (s *Store) show() {
	if s.shownAuth.Load() != s.auth {
		s.shownAuth.Store(s.auth)
	}
	s.shown, s.shownKeys = revisions{s.current, s.compacted}, s.keys.present
	if s.disk != nil {
		s.disk.shown.copyFrom(&s.state)
	}
}

// workPerSlice is how many commands are applied before readers may have the lock: about 100 us.
const workPerSlice = 64

// glance is what servers ask for with each write, when they cannot wait for the lock. It shows the state after the
// last command, or after the last part of a trim.
type glance struct {
	bytes   atomic.Int64
	alarmed atomic.Bool
}

func (g *glance) take(s *state) {
	size := s.bytes
	if s.disk != nil {
		size -= s.disk.disk.Trimmed()
	}
	g.bytes.Store(size)
	g.alarmed.Store(len(s.shownAlarms().on) > 0)
}

// New returns an empty store, which as in etcd has revision 1.
func New() *Store {
	return newStore(newState())
}

func newStore(of state) *Store {
	s := &Store{state: of}
	s.show()
	s.glance.take(&s.state)
	return s
}

func newState() state {
	return state{
		current:   1,
		compacted: -1,
		keys:      &index{byKey: map[string]*chain{}},
		members:   map[uint64]MemberAttributes{},
		leases:    newLeases(),
		alarms:    alarms{on: map[Alarm]alarmCauses{}},
	}
}

// Apply applies committed commands. An invalid command returns an error, and changes nothing, on
// every member. Apply fails only if the store is on a disk that does.
//
// For an entry that is not awaited (balsa.Entry.Awaited) it runs no ranges and reads no previous values.
func (s *Store) Apply(batch iter.Seq[balsa.Entry[Command, Response]]) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.notify()
	defer func() { s.applying = view{} }() // it would keep a caller's context and a replaced state alive
	changed := s.changes.len
	var began time.Time
	if s.observer != nil {
		began = time.Now()
	}
	var ended time.Duration // of the last command, since began
	if s.disk != nil {
		defer s.disk.reader.end() // of a batch that fails; else Close would wait for it
	}
	for entry := range batch {
		if s.disk != nil {
			if err := s.disk.follows(entry.Index); err != nil {
				return err
			}
		}
		ctx, awaited := entry.Awaited()
		response, dropped := s.applyCommand(entry.Command, meter{ctx: ctx, unread: !awaited})
		entry.SetDigest(s.takeDigest())
		if s.observer != nil {
			ended = s.observe(entry.Command, response.Err, began, ended)
		}
		if dropped != nil {
			response = Response{Err: dropped}
		}
		if s.disk != nil {
			if err := s.disk.took(entry.Index, entry.Term); err != nil {
				return err
			}
		}
		entry.Reply(response)
		if s.work++; s.work >= workPerSlice {
			s.yield()
		}
	}
	if s.disk != nil {
		compacted := s.shown.compacted
		if err := s.commit(); err != nil {
			return err
		}
		if s.shown.compacted != compacted {
			s.trimAtOnce()
		}
		return nil
	}
	// Trimming a change takes two steps. This is twice the steps for the changes of the batch, so writes cannot
	// outrun it.
	s.trim(max(trimPerBatch, 4*(s.changes.len-changed)))
	return nil
}

// yield lets waiting readers have the lock. The command being applied may be half done.
func (s *Store) yield() {
	s.work = 0
	s.mu.Unlock()
	s.mu.Lock()
}

// applyCommand applies one command. The caller holds mu. If the meter has failed, dropped says why: the command has had
// its whole effect, but the response is incomplete.
func (s *Store) applyCommand(c Command, m meter) (response Response, dropped error) {
	if s.disk != nil {
		s.beginOnDisk(&c)
	}
	if err := c.checkKind(); err != nil {
		return Response{Err: err}, nil
	}
	if err := s.alarms.reject(&c); err != nil {
		return Response{Err: err}, nil
	}
	v := &s.applying
	*v = view{s: s, keys: s.keys, disk: s.disk, revisions: revisions{s.current, s.compacted}, applying: true, meter: m}
	if s.auth != nil || c.Auth != nil || c.Caller != nil {
		if err := v.permits(&c); err != nil {
			return Response{Err: err}, nil
		}
	}
	response = v.command(&c)
	// What the command wrote becomes visible here, all at once.
	s.current, s.sub = v.current, 0
	if s.disk == nil {
		s.show()
		s.glance.take(&s.state)
	}
	if len(s.leases.left) > 0 {
		s.forgetLeft()
	}
	return response, v.meter.err
}

func (v *view) command(c *Command) (r Response) {
	// Commands were checked before they were proposed. But another member may have done that, with another version
	// of Balsa, and what was true then may not be true now.
	switch {
	case c.Put != nil:
		if r.Err = c.Put.Check(); r.Err == nil {
			r.Err = v.checkPut(c.Put)
		}
		if r.Err == nil {
			r.Put = v.put(c.Put)
		}
	case c.DeleteRange != nil:
		if r.Err = c.DeleteRange.Check(); r.Err == nil {
			r.DeleteRange = v.deleteRange(c.DeleteRange)
		}
	case c.Txn != nil:
		if r.Err = c.Txn.check(opsMaxApplied, txnDepthMax); r.Err == nil {
			r.Txn, r.Err = v.txn(c.Txn)
		}
	case c.Compact != nil:
		r.Compact, r.Err = v.s.compact(c.Compact)
	case c.Publish != nil:
		v.s.publish(c.Publish)
	case c.PeerURLs != nil:
		v.s.setPeerURLs(c.PeerURLs)
	case c.Forget != nil:
		delete(v.s.members, c.Forget.ID)
	case c.LeaseGrant != nil:
		if r.Err = c.LeaseGrant.Check(); r.Err == nil {
			r.LeaseGrant, r.Err = v.s.grantLease(c.LeaseGrant)
		}
	case c.LeaseRevoke != nil:
		r.LeaseRevoke, r.Err = v.revokeLease(c.LeaseRevoke)
	case c.KeepLeases != nil:
		if r.Err = c.KeepLeases.Check(); r.Err == nil {
			r.Err = v.s.keepLeases(c.KeepLeases)
		}
	case c.Alarm != nil:
		if r.Err = c.Alarm.Check(); r.Err == nil {
			r.Err = v.s.alarms.ask(c.Alarm)
			v.s.digester.bytes(append(appendAlarm(nil, c.Alarm.Alarm), byte(v.s.alarms.on[c.Alarm.Alarm])))
		}
	case c.Auth != nil:
		r.Err = v.s.changeAuth(c.Auth)
	}
	return r
}

// publish records what a member says about itself.
func (s *Store) publish(m *MemberAttributes) {
	s.members[m.ID] = MemberAttributes{
		ID: m.ID, Name: m.Name, ClientURLs: slices.Clone(m.ClientURLs), PeerURLs: s.members[m.ID].PeerURLs,
	}
}

// setPeerURLs records where a member is reached, whether it has published anything or not.
func (s *Store) setPeerURLs(p *MemberPeerURLs) {
	m := s.members[p.ID]
	m.ID, m.PeerURLs = p.ID, append([]string(nil), p.URLs...)
	s.members[p.ID] = m
}

// Revision returns the revision of the last command that changed something, 1 if there was none, and the revision
// of the last compaction, -1 if there was none.
func (s *Store) Revision() (current, compacted int64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.shown.current, s.shown.compacted
}

// Members returns what is known about the members, by id.
func (s *Store) Members() []MemberAttributes {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.shownMembers()
}

func (s *state) membersSorted() []MemberAttributes { return sortMembers(s.members) }

func sortMembers(byID map[uint64]MemberAttributes) []MemberAttributes {
	members := make([]MemberAttributes, 0, len(byID))
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		m := byID[id]
		m.ClientURLs, m.PeerURLs = slices.Clone(m.ClientURLs), slices.Clone(m.PeerURLs)
		members = append(members, m)
	}
	return members
}

// Size returns about how many bytes the keys take with all their versions, in memory or on disk. It includes
// compacted versions that are not freed yet, so members with equal state may report different sizes.
func (s *Store) Size() int64 { return s.glance.bytes.Load() }
