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

// Store is the state machine. Balsa applies commands to it. Any goroutine may read from it at any time. Its keys are in
// memory, or on a Disk. The replicated log makes them durable: at startup a member applies the entries
// that its store is missing.
type Store struct {
	// mu guards the memory of everything below. Consistency comes from the revisions: see view.
	mu sync.RWMutex

	state

	visible     revisions // what readers see; for an on-disk store it advances only at a commit
	visibleAuth atomic.Pointer[auth.State]
	authChanged chan<- struct{} // see NotifyAuth
	visibleKeys int             // number of keys at the visible revision

	visibleHistory atomic.Pointer[History]

	visibleCurrent, visibleCompacted atomic.Int64 // visible, for Revision

	applying view  // of the command being applied; a local variable would be allocated for each command
	sub      int32 // how many changes the command being applied has made
	work     int   // commands applied since the lock was last released

	isResponding      atomic.Bool  // see startResponse
	largeCommandSteps atomic.Int64 // see LargeCommandSteps

	digester digester // of the command being applied

	pins   pins // has a lock of its own
	gauges gauges

	listeners []chan<- struct{} // see Notify

	counters counters
	observer func(c Command, rejection error, took time.Duration) // see Observe
}

var _ balsa.StateMachine[Command, Response] = (*Store)(nil)

// state is the replicated state. Restore replaces it as a whole.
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
	auth      *auth.State // nil: there has never been an auth command
	history   *History    // immutable; nil: there has never been a restore or a recovery
}

// revisions is a store's current revision and its compaction revision.
type revisions struct{ current, compacted int64 }

// makeVisible publishes the applied state to readers. The auth state must be published first: see Auth.
func (s *Store) makeVisible() {
	if s.visibleAuth.Load() != s.auth {
		s.visibleAuth.Store(s.auth)
		s.notifyAuth()
	}
	s.visible, s.visibleKeys = revisions{s.current, s.compacted}, s.keys.present
	if s.disk != nil {
		s.disk.visible.copyFrom(&s.state)
	}
	s.visibleCurrent.Store(s.current)
	s.visibleCompacted.Store(s.compacted)
	if s.visibleHistory.Load() != s.history { // last: readers that have waited for it must see the new revision
		s.visibleHistory.Store(s.history)
	}
}

// workPerSlice is how many commands are applied before the lock is released for readers: about 100 us.
const workPerSlice = 64

// gauges holds the values that a server checks for each write, so that it need not wait for the lock. They are updated
// after each command and each trim step.
type gauges struct {
	bytes   atomic.Int64
	leases  atomic.Int64
	alarmed atomic.Bool
}

func (g *gauges) update(s *state) {
	size := s.bytes
	if s.disk != nil {
		size -= s.disk.disk.Trimmed()
	}
	g.bytes.Store(size)
	g.leases.Store(int64(len(s.leases.byID)))
	g.alarmed.Store(len(s.visibleAlarms().active) > 0)
}

// New returns an empty store. As in etcd, it is at revision 1.
func New() *Store {
	return newStore(newState())
}

func newStore(initial state) *Store {
	s := &Store{state: initial}
	s.makeVisible()
	s.gauges.update(&s.state)
	return s
}

func newState() state {
	return state{
		current:   1,
		compacted: -1,
		keys:      &index{byKey: map[string]*chain{}},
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
	changed := s.changes.len
	var start time.Time
	if s.observer != nil {
		start = time.Now()
	}
	var finished time.Duration // when the last command finished, relative to start
	if s.disk != nil {
		defer s.disk.reader.close() // if the batch fails, Close would otherwise wait for the reader
		if s.disk.takeMisses() {
			batch = s.prefetching(batch)
		}
	}
	for entry := range batch {
		if s.disk != nil {
			if err := s.disk.checkIndex(entry.Index); err != nil {
				return err
			}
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
		if s.disk != nil {
			if err := s.disk.recordApplied(entry.Index, entry.Term); err != nil {
				return err
			}
		}
		entry.Reply(response)
		if s.work++; s.work >= workPerSlice {
			s.yield()
		}
	}
	if s.disk != nil {
		compacted := s.visible.compacted
		if err := s.commit(); err != nil {
			return err
		}
		if s.visible.compacted != compacted {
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

// applyCommand applies one command. The caller holds mu. If the memory budget is exhausted, dropped is that error: the
// command is fully applied, but its response is incomplete.
func (s *Store) applyCommand(c Command, m meter) (response Response, dropped error) {
	if s.disk != nil {
		s.prepareOnDisk(&c)
	}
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
	*v = view{s: s, keys: s.keys, disk: s.disk, revisions: revisions{s.current, s.compacted}, applying: true, meter: m}
	if s.auth != nil || c.Auth != nil || c.Caller != nil {
		if err := v.permits(&c); err != nil {
			return Response{Err: err}, nil
		}
	}
	response = v.command(&c)
	v.endPacing()
	// What the command wrote becomes visible here, all at once.
	s.current, s.sub = v.current, 0
	if s.disk == nil {
		s.makeVisible()
		s.gauges.update(&s.state)
	}
	if len(s.leases.detached) > 0 {
		s.removeDetached()
	}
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

// Size returns the approximate size in bytes of all keys and their versions, in memory or on disk. It includes
// compacted versions that are not freed yet, so members with equal state may report different sizes.
func (s *Store) Size() int64 { return s.gauges.bytes.Load() }
