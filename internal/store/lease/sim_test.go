package lease

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/server/member/leases/renewal"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/sim"
)

// TestSimulated checks the same guarantees on Balsa itself, with all faults of package sim. Only clock jumps are left
// to TestHolders: in sim they happen repeatedly, and a lease survives only one.
func TestSimulated(t *testing.T) {
	long.Sweep(t)
	simulate(t, "")
}

// TestSimulatedReplicas also has holders at learners, while the voters switch between two sites.
func TestSimulatedReplicas(t *testing.T) {
	long.Test(t)
	simulate(t, "replicas")
}

func simulate(t *testing.T, workload string) {
	var now *simulated // a run starts with its Model
	without, err := sim.ParseDecisions("jump")
	if err != nil {
		t.Fatal(err)
	}
	sim.Test(t, sim.Machine[kv.Command, kv.Response]{
		New: func() balsa.StateMachine[kv.Command, kv.Response] { return teststore.Volatile(memdisk.NewStore()) },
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
			c.After(0, now.start)
			return now
		},
	}, sim.Options{Without: without, Workload: workload})
}

type (
	cluster = sim.Cluster[kv.Command, kv.Response]
	process = sim.Process[kv.Command, kv.Response]
)

// simulated is an environment whose members run in package sim.
type simulated struct {
	*cluster
	*holders
	primary      kv.Keeper     // once the faults have stopped
	primarySince time.Duration // since when it has been both primary and leader
}

// any returns a running process. It returns nil if there is none, and sometimes at random.
func (s *simulated) any() *process {
	return s.Process(balsa.NodeID(1 + s.Rand().IntN(s.Members())))
}

// propose implements environment.
func (s *simulated) propose(c kv.Command, then func()) {
	if p := s.any(); p != nil {
		p.After(0, func() { p.Propose(c, func(kv.Response, error) { then() }) })
	}
}

// renew implements environment. Members forward renewals to the leader, and confirm half of them themselves.
func (s *simulated) renew(r *Renewal, then func(*Renewal)) {
	p := s.any()
	if p == nil {
		return
	}
	p.After(0, func() {
		leader, _ := p.Leader()
		switch {
		case leader == 0:
		case s.chance(50):
			s.confirmRenewal(p, leader, r, then)
		default:
			p.Ask(leader, write(r), func(b []byte) { then(s.read(b)) })
		}
	})
}

// unconfirmedPrefix marks a request for an unconfirmed result.
const unconfirmedPrefix = "unconfirmed"

func (s *simulated) confirmRenewal(p *process, leader balsa.NodeID, r *Renewal, then func(*Renewal)) {
	c := &confirmation{request: r, store: p.Machine().(teststore.VolatileStore).Store(), then: then}
	p.Read(c.onRead)
	p.Ask(leader, append([]byte(unconfirmedPrefix), write(r)...), func(b []byte) {
		var result renewal.Result
		if err := json.Unmarshal(b, &result); err != nil {
			s.cluster.Fail("%v", err)
		}
		c.onResult(result)
	})
}

// expiresWithin bounds how long a lease that no client renews may last once a leader is the primary. The primary's
// clock may run at 60 % of real time, and the primary allows for the TTL on the fastest clock. Some leaders also accept
// only one proposal at a time.
const expiresWithin = 10 * ttlMax * time.Second

// Lacks implements sim.Companion.
func (s *simulated) Lacks() string {
	s.stopped = true
	left := s.truth.LeasesAfter(0, 1)
	if len(left) == 0 {
		return ""
	}
	if primary := s.truth.Keeper(); primary != s.primary || !s.leads(primary.Member) {
		s.primary, s.primarySince = primary, s.cluster.Now()
	}
	missing := fmt.Sprintf("the expiry of lease %d, which nobody renews; the primary is %v", left[0].ID, s.primary)
	if s.cluster.Now() > s.primarySince+expiresWithin {
		s.cluster.Fail("a leader has been the primary for %v; still waiting for %s", expiresWithin, missing)
	}
	return missing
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
	k := &lessorRunner{p: p, asked: make(map[*Renewal]func(*Renewal))}
	k.lessor = New(Config{
		Member: uint64(p.ID()), Rand: rand.New(rand.NewPCG(s.cluster.Rand().Uint64(), 0)),
		ClockDrift: s.cluster.ClockDrift(),
	}, withoutBacklog{p.Machine().(teststore.VolatileStore).Store()})
	p.Answer(func(question []byte, reply func([]byte)) {
		question, unconfirmed := bytes.CutPrefix(question, []byte(unconfirmedPrefix))
		r := s.read(question)
		if unconfirmed {
			reply(marshal(k.lessor.renewUnconfirmed(p.Clock(), *r)))
			return
		}
		k.asked[r] = func(r *Renewal) { reply(write(r)) }
		k.lessor.Renew(p.Clock(), r)
		k.runEffects()
	})
	k.tick()
}

// lessorRunner drives the Lessor of one process.
type lessorRunner struct {
	p      *process
	lessor *Lessor
	asked  map[*Renewal]func(*Renewal)
}

func (k *lessorRunner) tick() {
	leader, term := k.p.Leader()
	if leader != k.p.ID() {
		term = 0
	}
	k.lessor.Tick(k.p.Clock(), uint64(term))
	k.runEffects()
	k.p.After(100*time.Millisecond, k.tick)
}

func (k *lessorRunner) runEffects() {
	e := k.lessor.Effects()
	for _, p := range e.Proposals {
		k.p.Propose(p.Command, func(kv.Response, error) {
			k.lessor.Ended(k.p.Clock(), p)
			k.runEffects()
		})
	}
	if e.Read {
		k.p.Read(func(err error) {
			k.lessor.ReadEnded(k.p.Clock(), err)
			k.runEffects()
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
	return marshal(m)
}

func marshal(v any) []byte {
	b, err := json.Marshal(v)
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
