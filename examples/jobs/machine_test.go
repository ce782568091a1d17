package main

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/balsatest"
	"github.com/balsa-raft/balsa/internal/testkit/long"
	"github.com/balsa-raft/balsa/sim"
)

func newMachine() balsa.StateMachine[command, result] { return newQueue() }

// randomCommand makes commands of every kind, over so few keys, leases and seconds that they meet.
func randomCommand(r *rand.Rand) command {
	return command{
		Do: put + action(r.IntN(int(tick))), Key: string(rune('a' + r.IntN(4))), Text: fmt.Sprint(r.IntN(100)),
		Lease: 1 + r.IntN(10), Seconds: r.IntN(3), Clock: r.IntN(10), Limit: 3 + r.IntN(2),
	}
}

// counts is what clients can see of a queue.
func counts(m balsa.StateMachine[command, result]) any {
	waiting, taken := m.(*queue).count()
	return [2]int{waiting, taken}
}

// TestContract: the machine does what Balsa needs of it.
func TestContract(t *testing.T) {
	balsatest.StateMachine(t, newMachine, randomCommand,
		balsatest.Options[command, result]{SameBytes: true, State: counts})
}

// TestSimulated: whole clusters keep the promises, whatever goes wrong.
func TestSimulated(t *testing.T) {
	long.Test(t)
	sim.Test(t, sim.Machine[command, result]{
		New: newMachine, Command: randomCommand, SameBytes: true, State: counts,
		Model: func() func(balsa.Entry[command, result]) result {
			q, w := newQueue(), newWitness()
			return func(e balsa.Entry[command, result]) result {
				r, err := q.execute(e.Command)
				if err == nil {
					err = w.see(e.Command, r)
				}
				if err != nil {
					return result{Outcome: -1, Job: job{Text: err.Error()}} // no member answers so, and the test fails
				}
				return r
			}
		},
	}, sim.Options{})
}

// TestPromises gives a queue commands that fit its state, so that most of them have an effect.
func TestPromises(t *testing.T) {
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		q, w := newQueue(), newWitness()
		for i := range 500 {
			c := randomCommand(r)
			c.Lease, c.Clock = q.Leases-r.IntN(4), q.Clock-r.IntN(2)
			if u, taken := q.Taken[c.Lease]; taken && r.IntN(4) > 0 {
				c.Key = u.Job.Key
			}
			got, err := q.execute(c)
			if err == nil {
				err = w.see(c, got)
			}
			if err != nil {
				t.Fatalf("seed %d, command %d, %+v: %v", seed, i, c, err)
			}
		}
	}
}

// witness knows the queue by its answers alone. It finds answers that break a promise.
type witness struct {
	jobs     map[string]*seen // all that are known
	finished []string         // their keys, in order
	clock    int
}

// seen is what workers have heard of a job.
type seen struct {
	lease, ends int // the newest lease, if it was not given back
	finished    bool
}

func newWitness() *witness { return &witness{jobs: map[string]*seen{}} }

// has reports whether a worker has the job.
func (w *witness) has(j *seen) bool {
	return j != nil && !j.finished && j.lease != 0 && w.clock < j.ends
}

func (w *witness) see(c command, r result) error {
	switch c.Do {
	case put:
		return w.seePut(c, r)
	case take:
		return w.seeTake(c, r)
	case tick:
		if passes := c.Clock == w.clock; passes != (r.Outcome == done) {
			return fmt.Errorf("at %d s, a second after %d s passes: %t", w.clock, c.Clock, !passes)
		} else if passes {
			w.clock++
		}
		return nil
	}
	j := w.jobs[c.Key]
	switch holds := w.has(j) && j.lease == c.Lease; {
	case r.Outcome == done && !holds:
		return fmt.Errorf("the job was not this worker's")
	case r.Outcome != done && holds:
		return fmt.Errorf("the job was this worker's")
	case r.Outcome != done:
	case c.Do == renew:
		j.ends = w.clock + c.Seconds + 1
	case c.Do == giveBack:
		j.lease = 0
	case c.Do == finish:
		j.finished = true
		w.finished = append(w.finished, c.Key)
		for len(w.finished) > c.Limit {
			delete(w.jobs, w.finished[0])
			w.finished = w.finished[1:]
		}
	}
	return nil
}

func (w *witness) seePut(c command, r result) error {
	_, known := w.jobs[c.Key]
	switch {
	case known != (r.Outcome == before):
		return fmt.Errorf("job %s was known: %t", c.Key, known)
	case r.Outcome == done:
		w.jobs[c.Key] = &seen{}
	}
	return nil
}

func (w *witness) seeTake(c command, r result) error {
	if r.Outcome == none {
		for key, j := range w.jobs {
			if !j.finished && !w.has(j) {
				return fmt.Errorf("job %s is lost", key)
			}
		}
		return nil
	}
	switch j := w.jobs[r.Job.Key]; {
	case j == nil:
		return fmt.Errorf("nobody has put job %s", r.Job.Key)
	case j.finished:
		return fmt.Errorf("job %s is finished, and is given out again", r.Job.Key)
	case w.has(j):
		return fmt.Errorf("two workers have job %s", r.Job.Key)
	default:
		j.lease, j.ends = r.Lease, w.clock+c.Seconds+1
		return nil
	}
}
