package lease

import (
	"container/heap"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/server/member/leases/renewal"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// world is a lightweight simulation of members that share one log, determined by one seed. It does less than package
// sim, and is much faster. It models the guarantees of a log without Raft: a proposal is committed eventually or never,
// whatever its proposer learns; every member applies the log in order, at its own pace; several members may believe
// that they lead.
type world struct {
	*holders
	rand   *rand.Rand
	now    time.Duration
	events events

	log           []kv.Command
	noQuorumUntil time.Duration // there is no quorum until then
	members       []*member
	term          uint64
	failure       string
	hasBacklogs   bool // members see committed commands before they apply them, as servers do
}

// lateMax is how long a command may still be committed after its proposer has learned that the outcome is unknown.
const lateMax = 5 * time.Second

type member struct {
	w         *world
	id        uint64
	rate      float64       // of its clock
	ahead     time.Duration // how far its clock has jumped
	store     *kv.Store
	applied   int
	known     int // the commit index that it knows
	committed renewal.Committed
	observer  host.LogObserver
	lessor    *Lessor
	life      int
	leads     uint64        // the term in which it believes that it leads
	stalled   time.Duration // it applies nothing until then
	stopped   time.Duration // its process is paused until then
	jumps     time.Duration // when its clock may jump again
	waiting   []func() bool // callbacks that wait for the applied index
	asked     map[*Renewal]func(*Renewal)
}

func newWorld(seed uint64, hasBacklogs bool) *world {
	w := &world{rand: rand.New(rand.NewPCG(seed, 1)), hasBacklogs: hasBacklogs}
	w.holders = newHolders(w)
	for id := range uint64(3) {
		m := &member{w: w, id: id + 1, rate: randomRate(w.rand, w.ClockDrift())}
		w.members = append(w.members, m)
		m.start()
		m.tick(m.life)
	}
	return w
}

// Now implements environment.
func (w *world) Now() time.Duration { return w.now }

// Rand implements environment.
func (w *world) Rand() *rand.Rand { return w.rand }

// ClockDrift implements environment.
func (w *world) ClockDrift() float64 { return 0.2 }

// Fail implements environment.
func (w *world) Fail(format string, args ...any) {
	if w.failure == "" {
		w.failure = fmt.Sprintf("at %v: ", w.now) + fmt.Sprintf(format, args...)
	}
}

// After implements environment.
func (w *world) After(d time.Duration, f func()) {
	w.events.order++
	heap.Push(&w.events, event{at: w.now + d, order: w.events.order, do: f})
}

func (w *world) runUntil(end time.Duration) {
	for w.failure == "" && len(w.events.all) > 0 && w.events.all[0].at <= end {
		e := heap.Pop(&w.events).(event)
		w.now = max(w.now, e.at)
		e.do()
	}
	w.now = end
}

// propose implements environment.
func (w *world) propose(c kv.Command, then func()) {
	w.members[w.rand.IntN(len(w.members))].propose(c, then)
}

// renew implements environment. It mostly asks a member that believes that it leads.
func (w *world) renew(r *Renewal, then func(*Renewal)) {
	m := w.members[w.rand.IntN(len(w.members))]
	for _, o := range w.members {
		if o.leads != 0 && w.chance(80) {
			m = o
		}
	}
	if w.chance(50) {
		w.any().confirmRenewal(m, r, then)
		return
	}
	if w.hasBacklogs {
		m.ifAlive(m.life, func() { m.confirmUnapplied(r, then) })
		return
	}
	w.After(w.upTo(5*time.Millisecond), func() {
		m.ifAlive(m.life, func() {
			m.asked[r] = then
			m.lessor.Renew(m.clock(), r)
			m.runEffects()
		})
	})
}

// confirmRenewal asks a lessor, which may be m's own, for an unconfirmed result, and reads meanwhile.
func (m *member) confirmRenewal(lessor *member, r *Renewal, then func(*Renewal)) {
	w, life := m.w, m.life
	c := &confirmation{request: r, store: m.store, then: then}
	m.linearizable(c.onRead)
	w.After(w.upTo(50*time.Millisecond), func() {
		lessor.ifAlive(lessor.life, func() {
			result := lessor.lessor.renewUnconfirmed(lessor.clock(), *r)
			w.After(w.upTo(50*time.Millisecond), func() { m.ifAlive(life, func() { c.onResult(result) }) })
		})
	})
}

// confirmUnapplied serves a renewal with a read index that m may not have applied.
func (m *member) confirmUnapplied(r *Renewal, then func(*Renewal)) {
	w, life, index := m.w, m.life, balsa.Index(len(m.w.log))
	result := m.lessor.renewUnconfirmed(m.clock(), *r)
	if w.now < w.noQuorumUntil {
		return
	}
	w.After(w.upTo(50*time.Millisecond), func() {
		m.ifAlive(life, func() {
			confirmed := m.committed.Backlog.Covers(index) && m.committed.Confirms(result, r.ID)
			if confirmed && w.now < m.stalled {
				w.counts.whileStalled++
			}
			then(complete(r, result, confirmed))
		})
	})
}

// learn reports a commit index to the backlog, which does not wait for the applier.
func (m *member) learn(index int) {
	for ; m.known < index; m.known++ {
		encoded, _ := m.w.log[m.known].AppendBinary(nil)
		m.observer.Append(balsa.Index(m.known+1), encoded)
	}
	m.observer.Advance(balsa.Index(m.known), balsa.Index(m.applied))
}

// propose commits a command now, later or never. then is called when the proposer learns the outcome, or that it is
// unknown.
func (m *member) propose(c kv.Command, then func()) {
	w, notified := m.w, false
	notify := func() {
		if !notified {
			notified = true
			then()
		}
	}
	delay := w.upTo(20 * time.Millisecond)
	if !w.stopped {
		switch fate := w.rand.IntN(100); {
		case fate < 8:
			w.After(w.upTo(time.Second), notify)
			return
		case fate < 16:
			w.After(delay, notify)
			delay = w.upTo(lateMax)
		}
	}
	w.After(delay, func() { m.commit(c, notify) })
}

func (m *member) commit(c kv.Command, notify func()) {
	w := m.w
	if w.now < w.noQuorumUntil {
		w.After(w.noQuorumUntil-w.now+w.upTo(50*time.Millisecond), func() { m.commit(c, notify) })
		return
	}
	w.log = append(w.log, c)
	w.holders.commit(c)
	index := len(w.log)
	for _, o := range w.members {
		lag := w.upTo(10 * time.Millisecond)
		if !w.stopped && w.chance(3) {
			lag = w.upTo(2 * time.Second)
		}
		w.After(lag, func() { o.catchUp(index) })
	}
	m.whenApplied(index, notify)
}

func (m *member) clock() time.Duration { return time.Duration(float64(m.w.now)*m.rate) + m.ahead }

func (m *member) start() {
	m.life++
	m.store, m.applied, m.waiting, m.leads = memdisk.NewStore(), 0, nil, 0
	m.asked = make(map[*Renewal]func(*Renewal))
	m.known, m.committed = len(m.w.log), renewal.Committed{AppliedStore: m.store, Backlog: &renewal.Backlog{}}
	m.observer = m.committed.Backlog.Observe(balsa.Linearizable)
	var store Store = withoutBacklog{m.store}
	if m.w.hasBacklogs {
		store = m.committed
	}
	m.lessor = New(
		Config{Member: m.id, Rand: rand.New(rand.NewPCG(m.w.rand.Uint64(), 2)), ClockDrift: m.w.ClockDrift()},
		store)
}

// ifAlive runs f as soon as the process is not paused, unless it has restarted since.
func (m *member) ifAlive(life int, f func()) {
	switch {
	case m.life != life:
	case m.w.now < m.stopped:
		m.w.After(min(m.stopped-m.w.now, 100*time.Millisecond)+m.w.upTo(5*time.Millisecond),
			func() { m.ifAlive(life, f) })
	default:
		f()
	}
}

func (m *member) catchUp(index int) {
	m.learn(index)
	if m.w.now < m.stalled && !m.w.stopped {
		m.w.After(100*time.Millisecond, func() { m.catchUp(index) })
		return
	}
	m.ifAlive(m.life, func() {
		for ; m.applied < index; m.applied++ {
			apply(m.store, m.applied+1, m.w.log[m.applied])
		}
		m.learn(index)
		waiting := m.waiting
		m.waiting = nil
		for _, f := range waiting {
			if !f() {
				m.waiting = append(m.waiting, f)
			}
		}
	})
}

// whenApplied runs f as soon as the member has applied the log up to index.
func (m *member) whenApplied(index int, f func()) {
	life := m.life
	m.waiting = append(m.waiting, func() bool {
		if m.applied < index {
			return false
		}
		m.w.After(0, func() { m.ifAlive(life, f) })
		return true
	})
	m.w.After(0, func() { m.catchUp(m.applied) })
}

func (m *member) tick(life int) {
	m.ifAlive(life, func() {
		m.lessor.Tick(m.clock(), m.leads)
		m.runEffects()
		m.w.After(50*time.Millisecond+m.w.upTo(100*time.Millisecond), func() { m.tick(life) })
	})
}

func (m *member) runEffects() {
	life := m.life
	e := m.lessor.Effects()
	for _, p := range e.Proposals {
		m.propose(p.Command, func() {
			m.ifAlive(life, func() {
				m.lessor.Ended(m.clock(), p)
				m.runEffects()
			})
		})
	}
	if e.Read {
		m.linearizable(func(err error) {
			m.ifAlive(life, func() {
				m.lessor.ReadEnded(m.clock(), err)
				m.runEffects()
			})
		})
	}
	for _, r := range e.Answered {
		then := m.asked[r]
		delete(m.asked, r)
		then(r)
	}
}

// linearizable simulates a linearizable read. When it finishes, the store has applied everything that is committed now.
func (m *member) linearizable(then func(error)) {
	w, index, ended := m.w, len(m.w.log), false
	end := func(err error) {
		if !ended {
			ended = true
			then(err)
		}
	}
	if w.now >= w.noQuorumUntil {
		w.After(w.upTo(5*time.Millisecond), func() { m.whenApplied(index, func() { end(nil) }) })
	}
	w.After(500*time.Millisecond, func() { end(errors.New("no majority")) })
}

// elect makes a member the leader. Other members may still believe for a while that they lead.
func (w *world) elect(m *member) {
	w.term++
	term, life := w.term, m.life
	w.After(0, func() {
		m.ifAlive(life, func() {
			if term == w.term {
				m.leads = term
			}
		})
	})
	for _, o := range w.members {
		if o != m && o.leads != 0 {
			old := o.leads
			w.After(w.upTo(2*time.Second), func() {
				if o.leads == old {
					o.leads = 0
				}
			})
		}
	}
}

func (w *world) any() *member { return w.members[w.rand.IntN(len(w.members))] }

// injectFault injects a random fault.
func (w *world) injectFault() {
	if w.stopped {
		return
	}
	m := w.any()
	switch w.rand.IntN(7) {
	case 0, 1:
		w.elect(m)
	case 2:
		w.noQuorumUntil = w.now + w.upTo(8*time.Second)
	case 3: // a pause, sometimes without another leader meanwhile
		m.stopped = w.now + w.upTo(10*time.Second)
		if w.chance(50) {
			w.elect(w.any())
		}
	case 4:
		m.start()
		life := m.life
		w.After(0, func() { m.catchUp(len(w.log)) })
		w.After(w.upTo(100*time.Millisecond), func() { m.tick(life) })
		w.elect(w.any())
	case 5: // a clock jump, at most one per lease lifetime
		if w.now > m.jumps {
			m.ahead += w.upTo(time.Minute)
			m.jumps = w.now + 2*ttlMax*time.Second
		}
	case 6: // if it is the primary, it does not learn that it is deposed
		m.stalled = w.now + w.upTo(5*time.Second)
		w.elect(w.any())
	}
	w.After(w.upTo(8*time.Second), w.injectFault)
}

// heal stops all faults.
func (w *world) heal() {
	w.stopped, w.noQuorumUntil = true, w.now
	for _, m := range w.members {
		m.leads, m.stopped = 0, w.now
	}
	w.elect(w.members[0])
}

type event struct {
	at    time.Duration
	order int
	do    func()
}

// events is a min-heap of scheduled events.
type events struct {
	all   []event
	order int
}

func (e *events) Len() int { return len(e.all) }
func (e *events) Less(i, j int) bool {
	return e.all[i].at < e.all[j].at || e.all[i].at == e.all[j].at && e.all[i].order < e.all[j].order
}
func (e *events) Swap(i, j int) { e.all[i], e.all[j] = e.all[j], e.all[i] }

// Push implements heap.Interface.
func (e *events) Push(x any) { e.all = append(e.all, x.(event)) }

// Pop implements heap.Interface.
func (e *events) Pop() any {
	last := len(e.all) - 1
	x := e.all[last]
	e.all[last] = event{}
	e.all = e.all[:last]
	return x
}
