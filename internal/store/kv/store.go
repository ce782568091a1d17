package kv

import (
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

// Store is the state machine. Balsa applies commands to it, from one goroutine at a time: the applier. Any goroutine
// may read from it at any time. At startup a member applies the entries that its disk is missing.
//
// A store has two states. The applied state (the embedded state) has the effects of all commands so far, and only
// commands see it. The visible state is what readers see: the applied state as of the last commit, which ends each
// batch. A commit publishes keys, leases, users, alarms and members together, so a reader never finds a key without its
// lease. Keys need no copy for that: their versions are immutable, and a reader ignores those after its revision.
//
// For example, a batch grants lease 7, and then puts key a with that lease, in a store at revision 10:
//
//	                  current  visible.current  Lease(7)   Range(a)
//	after the grant   10       10               not found  no key
//	after the put     11       10               not found  no key
//	after the commit  11       11               found      a, at revision 11
//
// Invariants, whenever mu is free:
//   - compacted <= current, in both states. Neither decreases, not even in a Restore.
//   - visible.current <= current. They are equal between two calls of Apply.
//   - Every version is kept that a read at a pinned revision, or at visible.compacted or later, can see.
//
// Visible does not mean durable. The backend says how a change reaches the disk, and the log has it until then.
type Store struct {
	// mu guards the fields that are neither atomic nor owned by the applier. It is released for disk I/O, so it
	// does not make a read consistent: see view. Only the applier changes state, so it may read that without mu.
	mu sync.RWMutex

	state
	restores int // how often state has been replaced; a Follower notices by it that changes may be missing

	// The visible state, which makeVisible sets. Its leases, alarms and members are in backend.visible.
	visible           revisions
	visibleKeys       int // number of keys at visible.current
	visibleAuth       atomic.Pointer[auth.State]
	visibleNewHistory atomic.Pointer[NewHistoryStatus]
	// visibleCurrent and visibleCompacted equal visible. They let Revision return without the lock.
	visibleCurrent, visibleCompacted atomic.Int64

	// Owned by the applier.
	applying view     // of the command being applied; a local variable would be allocated for each command
	sub      int32    // how many changes that command has made, which is the next sub-revision; 0 between commands
	digester digester // of that command
	work     int      // commands applied since the lock was last released; below workPerSlice between commands

	isResponding      atomic.Bool  // see startResponse
	largeCommandSteps atomic.Int64 // see LargeCommandSteps

	pins     pins // has a lock of its own
	gauges   gauges
	counters counters

	listeners   []chan<- struct{}                                    // see Notify
	authChanged chan<- struct{}                                      // see NotifyAuth
	observer    func(c Command, rejection error, took time.Duration) // see Observe
}

var _ balsa.StateMachine[Command, Response] = (*Store)(nil)

// state is the applied state. Members that have applied the same commands have equal states, except for bytes and the
// caches in backend. Restore replaces it as a whole.
type state struct {
	current   int64 // the revision of the last command that changed something; 1: none has
	compacted int64 // the revision of the last compaction; -1: none

	backend  *backend // has the keys; a view that was opened before a Restore keeps the old one
	keyCount int      // number of keys that exist after the last change
	bytes    int64    // the sum of Stored.Bytes of all versions that were ever added to this disk, trimmed or not

	members    map[uint64]MemberAttributes
	leases     leases
	alarms     alarms
	auth       *auth.State       // immutable; nil: there has never been an auth command
	newHistory *NewHistoryStatus // immutable; nil: there has never been a restore or a recovery
}

// revisions is a store's current revision and its compaction revision.
type revisions struct{ current, compacted int64 }

// makeVisible publishes the applied state to readers. The auth state must be published first: see Auth.
func (s *Store) makeVisible() {
	if s.visibleAuth.Load() != s.auth {
		s.visibleAuth.Store(s.auth)
		s.notifyAuth()
	}
	s.visible, s.visibleKeys = revisions{s.current, s.compacted}, s.keyCount
	s.backend.visible.copyFrom(&s.state)
	s.visibleCurrent.Store(s.current)
	s.visibleCompacted.Store(s.compacted)
	if s.visibleNewHistory.Load() != s.newHistory { // last: readers that have waited for it must see the new revision
		s.visibleNewHistory.Store(s.newHistory)
	}
}

// workPerSlice is how many commands are applied before the lock is released for readers: about 100 us.
const workPerSlice = 64

// gauges holds the values that a server checks for each write, so that it need not wait for the lock. They are updated
// after each commit and each trim step.
type gauges struct {
	bytes   atomic.Int64
	leases  atomic.Int64
	alarmed atomic.Bool
}

func (g *gauges) update(s *state) {
	g.bytes.Store(s.bytes - s.backend.disk.Trimmed())
	g.leases.Store(int64(len(s.leases.byID)))
	g.alarmed.Store(len(s.visibleAlarms().active) > 0)
}

func newState() state {
	return state{
		current:   1,
		compacted: -1,
		members:   map[uint64]MemberAttributes{},
		leases:    newLeases(),
		alarms:    alarms{active: map[Alarm]alarmCauses{}},
	}
}

// Apply applies committed commands. An invalid command gets an error response and changes nothing, on every member.
// Apply itself fails only if the store's disk fails.
//
// For an entry that is not awaited (balsa.Entry.Awaited) it runs no ranges and reads no previous values.
func (s *Store) Apply(batch iter.Seq[balsa.Entry[Command, Response]]) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.notify()
	defer func() { s.applying = view{} }() // it would keep a caller's context and a replaced state alive
	var start time.Time
	if s.observer != nil {
		start = time.Now()
	}
	var finished time.Duration // when the last command finished, relative to start
	d := s.backend
	defer d.reader.close() // if the batch fails, Close would otherwise wait for the reader
	if d.takeMisses() {
		batch = s.prefetching(batch)
	}
	for entry := range batch {
		if err := d.checkIndex(entry.Index); err != nil {
			return err
		}
		ctx, awaited := entry.Awaited()
		response, dropped := s.applyCommand(entry.Command, meter{ctx: ctx, unawaited: !awaited})
		entry.SetDigest(s.takeDigest())
		if s.observer != nil {
			finished = s.observe(entry.Command, response.Err, start, finished)
		}
		if dropped != nil {
			response = Response{Err: dropped}
		}
		if err := d.recordApplied(entry.Index, entry.Term); err != nil {
			return err
		}
		entry.Reply(response)
		if s.work++; s.work >= workPerSlice {
			s.yield()
		}
	}
	compacted := s.visible.compacted
	if err := s.commit(); err != nil {
		return err
	}
	if s.visible.compacted != compacted {
		s.trimAtOnce()
	}
	return nil
}

// yield lets waiting readers have the lock.
func (s *Store) yield() {
	s.work = 0
	s.mu.Unlock()
	s.mu.Lock()
}

// applyCommand applies one command. The caller holds mu. If the memory budget is exhausted, dropped is that error: the
// command is fully applied, but its response is incomplete.
func (s *Store) applyCommand(c Command, m meter) (response Response, dropped error) {
	s.prepare(&c)
	if err := c.checkKind(); err != nil {
		return Response{Err: err}, nil
	}
	if err := s.alarms.reject(&c); err != nil {
		return Response{Err: err}, nil
	}
	//mutant:false kv-write-before-the-new-history
	if err := s.rejectIfHistoryDue(&c); err != nil {
		return Response{Err: err}, nil
	}
	v := &s.applying
	*v = view{s: s, backend: s.backend, revisions: revisions{s.current, s.compacted}, applying: true, meter: m}
	if s.auth != nil || c.Auth != nil || c.Caller != nil {
		if err := v.permits(&c); err != nil {
			return Response{Err: err}, nil
		}
	}
	response = v.command(&c)
	v.endPacing()
	s.current, s.sub = v.current, 0
	return response, v.meter.err
}

func (v *view) command(c *Command) (r Response) {
	// Commands are checked before they are proposed, but possibly by a member with another version of Balsa, and the
	// state may have changed since.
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
			r.Err = v.s.setLessor(c.KeepLeases)
		}
	case c.Alarm != nil:
		if r.Err = c.Alarm.Check(); r.Err == nil {
			r.Err = v.s.alarms.apply(c.Alarm)
			v.s.digester.bytes(append(appendAlarm(nil, c.Alarm.Alarm), byte(v.s.alarms.active[c.Alarm.Alarm])))
		}
	case c.Auth != nil:
		r.Err = v.s.changeAuth(c.Auth)
	case c.NewHistory != nil:
		if r.Err = c.NewHistory.Check(); r.Err == nil {
			r.Err = v.startHistory(c.NewHistory)
		}
	}
	return r
}

// publish records a member's name and client URLs.
func (s *Store) publish(m *MemberAttributes) {
	s.members[m.ID] = MemberAttributes{
		ID: m.ID, Name: m.Name, ClientURLs: slices.Clone(m.ClientURLs), PeerURLs: s.members[m.ID].PeerURLs,
	}
}

// setPeerURLs records a member's peer URLs, even if it has not published its attributes.
func (s *Store) setPeerURLs(p *MemberPeerURLs) {
	m := s.members[p.ID]
	m.ID, m.PeerURLs = p.ID, append([]string(nil), p.URLs...)
	s.members[p.ID] = m
}

// Revision returns the revision of the last command that changed something, 1 if there was none, and the revision
// of the last compaction, -1 if there was none. It never waits.
func (s *Store) Revision() (current, compacted int64) {
	return loadRevisions(&s.visibleCurrent, &s.visibleCompacted)
}

// loadRevisions takes interfaces, so that a test can compact between the two loads.
func loadRevisions(current, compacted interface{ Load() int64 }) (int64, int64) {
	//mutant:later kv-compaction-ahead-of-the-revision
	oldest := compacted.Load() // first, or it could be ahead of current
	newest := current.Load()
	return newest, oldest
}

// Members returns the attributes of the members, sorted by ID.
func (s *Store) Members() []MemberAttributes {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.visibleMembers()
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

// Size returns the approximate size in bytes of all keys and their versions, before compression. It includes
// compacted versions that are not freed yet, so members with equal state may report different sizes.
func (s *Store) Size() int64 { return s.gauges.bytes.Load() }
