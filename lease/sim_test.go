package lease

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/sim"
)

// TestSimulated checks the same promises on Balsa itself, with everything that package sim lets go wrong. Only
// clocks that jump are left to TestHolders: in sim they jump again and again, and a lease survives that only once.
func TestSimulated(t *testing.T) {
	var now *simulated // a run starts with its Model
	without, err := sim.ParseDecisions("jump")
	if err != nil {
		t.Fatal(err)
	}
	sim.Test(t, sim.Machine[kv.Command, kv.Response]{
		New: func() balsa.StateMachine[kv.Command, kv.Response] { return kv.New() },
		Command: func(r *rand.Rand) kv.Command {
			return kv.Command{Put: &kv.PutRequest{Key: []byte{'A' + byte(r.IntN(20))}}}
		},
		Model: func() func(balsa.Entry[kv.Command, kv.Response]) kv.Response {
			now = &simulated{}
			now.holders = newHolders(now)
			return func(e balsa.Entry[kv.Command, kv.Response]) kv.Response { return now.commit(e.Command) }
		},
		Beside: func(c *cluster) sim.Companion[kv.Command, kv.Response] {
			now.cluster = c
			c.After(0, now.begin)
			return now
		},
	}, sim.Options{Without: without})
}

type (
	cluster = sim.Cluster[kv.Command, kv.Response]
	process = sim.Process[kv.Command, kv.Response]
)

// simulated is a stage on which members are sim's.
type simulated struct {
	*cluster
	*holders
	keeper kv.Keeper     // once nothing goes wrong any more
	keeps  time.Duration // since when that has kept them, and led
}

// any returns a process that runs, or nil if there is none or by chance.
func (s *simulated) any() *process {
	return s.Process(balsa.NodeID(1 + s.Rand().IntN(s.Members())))
}

// propose implements stage.
func (s *simulated) propose(c kv.Command, then func()) {
	if p := s.any(); p != nil {
		p.After(0, func() { p.Propose(c, func(kv.Response, error) { then() }) })
	}
}

// renew implements stage. Members pass on to the leader what they are asked.
func (s *simulated) renew(r *Renewal, then func(*Renewal)) {
	p := s.any()
	if p == nil {
		return
	}
	p.After(0, func() {
		leader, _ := p.Leader()
		if leader != 0 {
			p.Ask(leader, write(r), func(b []byte) { then(s.read(b)) })
		}
	})
}

// endsWithin is how long a lease that no client renews may last once a leader keeps it. The primary's clock may run
// at six tenths of its speed, and the primary waits for the fastest clock's time to live. Some leaders also take
// only one proposal at a time.
const endsWithin = 10 * ttlMax * time.Second

// Lacks implements sim.Companion.
func (s *simulated) Lacks() string {
	s.ended = true
	left := s.truth.LeasesAfter(0, 1)
	if len(left) == 0 {
		return ""
	}
	if keeper := s.truth.Keeper(); keeper != s.keeper || !s.leads(keeper.Member) {
		s.keeper, s.keeps = keeper, s.cluster.Now()
	}
	lacks := fmt.Sprintf("the end of lease %d, which nobody renews; the keeper is %v", left[0].ID, s.keeper)
	if s.cluster.Now() > s.keeps+endsWithin {
		s.cluster.Fail("a leader has kept the leases for %v, and it lacks %s", endsWithin, lacks)
	}
	return lacks
}

func (s *simulated) leads(id uint64) bool {
	if p := s.Process(balsa.NodeID(id)); id != 0 && p != nil {
		leader, _ := p.Leader()
		return leader == p.ID()
	}
	return false
}

// Start implements sim.Companion: it gives each process a Lessor.
func (s *simulated) Start(p *process) {
	k := &keeping{p: p, asked: make(map[*Renewal]func(*Renewal))}
	k.lessor = New(Config{
		Member: uint64(p.ID()), Rand: rand.New(rand.NewPCG(s.cluster.Rand().Uint64(), 0)),
		ClockDrift: s.cluster.ClockDrift(),
	}, p.Machine().(*kv.Store))
	p.Answer(func(question []byte, reply func([]byte)) {
		r := s.read(question)
		k.asked[r] = func(r *Renewal) { reply(write(r)) }
		k.lessor.Renew(p.Clock(), r)
		k.carryOut()
	})
	k.tick()
}

// keeping is a process' Lessor and what it needs.
type keeping struct {
	p      *process
	lessor *Lessor
	asked  map[*Renewal]func(*Renewal)
}

func (k *keeping) tick() {
	leader, term := k.p.Leader()
	if leader != k.p.ID() {
		term = 0
	}
	k.lessor.Tick(k.p.Clock(), uint64(term))
	k.carryOut()
	k.p.After(100*time.Millisecond, k.tick)
}

func (k *keeping) carryOut() {
	e := k.lessor.Effects()
	for _, p := range e.Proposals {
		k.p.Propose(p.Command, func(kv.Response, error) {
			k.lessor.Ended(k.p.Clock(), p)
			k.carryOut()
		})
	}
	if e.Read {
		k.p.Read(func(err error) {
			k.lessor.ReadEnded(k.p.Clock(), err)
			k.carryOut()
		})
	}
	for _, r := range e.Answered {
		then := k.asked[r]
		delete(k.asked, r)
		then(r)
	}
}

// message is a Renewal as members send it to each other.
type message struct {
	Renewal
	Gone, Failed bool
}

func write(r *Renewal) []byte {
	m := message{Renewal: *r, Gone: r.Err == kv.ErrLeaseNotFound, Failed: r.Err != nil}
	m.Err = nil
	b, err := json.Marshal(m)
	if err != nil {
		panic(err)
	}
	return b
}

func (s *simulated) read(b []byte) *Renewal {
	var m message
	if err := json.Unmarshal(b, &m); err != nil {
		s.cluster.Fail("%v", err)
	}
	switch {
	case m.Gone:
		m.Err = kv.ErrLeaseNotFound
	case m.Failed:
		m.Err = ErrNotYet
	}
	return &m.Renewal
}
