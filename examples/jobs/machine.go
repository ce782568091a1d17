package main

import (
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/balsa-raft/balsa"
)

// queue is the replicated state machine. All members' copies are equal, because they apply the same commands in the
// same order. So a command may depend only on itself and the queue. It cannot read a clock: see runClock.
type queue struct {
	mu sync.Mutex // requests read the state while Apply changes it
	state

	// ready has a value when a worker waiting on this member should look for a job.
	ready chan struct{}
}

// state is the content of a snapshot.
type state struct {
	Waiting []job         // in the order in which workers get them
	Taken   map[int]claim // by lease
	Leases  int           // leases granted so far: the newest has this number, and no number is reused
	Clock   int           // seconds, counted while jobs are taken

	// Known maps each job's key to 0 or, once the job is finished, to the lease that finished it. So a retried request
	// does not add a second job.
	Known    map[string]int
	Finished []string // the keys of finished jobs that are still remembered, oldest first
}

type job struct{ Key, Text string }

// claim is a job that a worker has leased.
type claim struct {
	Job  job
	Ends int // when the lease expires, by the queue's clock
}

// command is a change to the queue. Every command is idempotent, so a client can retry when the outcome is unknown. If
// a job was taken but the response was lost, the job is requeued when its lease expires.
type command struct {
	Do      action
	Key     string `json:",omitempty"` // of the job; not for take and tick
	Text    string `json:",omitempty"` // put: the job
	Lease   int    `json:",omitempty"` // renew, finish, giveBack: the worker's lease
	Seconds int    `json:",omitempty"` // take, renew: the lease's TTL
	Clock   int    `json:",omitempty"` // tick: the time that has passed

	// Limit is the maximum number of jobs (put), or of remembered finished jobs (finish). It is not a constant of the
	// state machine: during a rolling upgrade, old and new binaries with different limits must behave the same.
	Limit int `json:",omitempty"`
}

// action says what a command does. These numbers are stored in the log, so they must never change.
type action int

const (
	put      action = 1 // a client has a new job
	take     action = 2 // a worker wants one
	renew    action = 3 // it needs more time
	finish   action = 4 // it is done
	giveBack action = 5 // requeue it for another worker
	tick     action = 6 // a second has passed
)

// result is the reply to a command.
type result struct {
	Outcome outcome
	Job     job // of take
	Lease   int
}

type outcome int

const (
	done      outcome = iota
	duplicate         // already done: the request was a retry
	full
	none    // no job is waiting
	expired // the worker's lease has expired, so it no longer holds the job
)

func newQueue() *queue {
	return &queue{state: state{Taken: map[int]claim{}, Known: map[string]int{}}, ready: make(chan struct{}, 1)}
}

func (q *queue) Apply(batch iter.Seq[balsa.Entry[command, result]]) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	for e := range batch {
		r, err := q.apply(e.Command)
		if err != nil {
			return err
		}
		e.Reply(r)
	}
	if len(q.Waiting) > 0 {
		q.wake()
	}
	return nil
}

func (s *state) apply(c command) (result, error) {
	switch c.Do {
	case put:
		return s.put(c), nil
	case take:
		return s.take(c), nil
	case renew:
		return s.renew(c), nil
	case finish:
		return s.finish(c), nil
	case giveBack:
		return s.giveBack(c), nil
	case tick:
		return s.tick(c), nil
	}
	// Skipping a command from a newer binary would make this member's queue diverge.
	return result{}, fmt.Errorf("this binary is too old for action %d", c.Do)
}

func (s *state) put(c command) result {
	if _, known := s.Known[c.Key]; known {
		return result{Outcome: duplicate}
	}
	if len(s.Waiting)+len(s.Taken) >= c.Limit {
		return result{Outcome: full}
	}
	s.Known[c.Key] = 0
	s.Waiting = append(s.Waiting, job{Key: c.Key, Text: c.Text})
	return result{}
}

func (s *state) take(c command) result {
	if len(s.Waiting) == 0 {
		return result{Outcome: none}
	}
	s.Leases++
	j := removeFirst(&s.Waiting)
	s.Taken[s.Leases] = claim{Job: j, Ends: s.expiry(c.Seconds)}
	return result{Job: j, Lease: s.Leases}
}

// expiry returns when a lease with the given TTL expires. The next tick may come at once, so it does not count.
func (s *state) expiry(seconds int) int { return s.Clock + seconds + 1 }

// holds reports whether the worker that sent the command holds the job.
func (s *state) holds(c command) bool {
	u, taken := s.Taken[c.Lease]
	return taken && u.Job.Key == c.Key
}

func (s *state) renew(c command) result {
	if !s.holds(c) {
		return result{Outcome: expired}
	}
	s.Taken[c.Lease] = claim{Job: s.Taken[c.Lease].Job, Ends: s.expiry(c.Seconds)}
	return result{}
}

func (s *state) finish(c command) result {
	if by := s.Known[c.Key]; by != 0 && by == c.Lease {
		return result{Outcome: duplicate}
	}
	if !s.holds(c) {
		return result{Outcome: expired}
	}
	delete(s.Taken, c.Lease)
	s.Known[c.Key] = c.Lease
	s.Finished = append(s.Finished, c.Key)
	for len(s.Finished) > c.Limit {
		delete(s.Known, removeFirst(&s.Finished))
	}
	return result{}
}

func (s *state) giveBack(c command) result {
	if !s.holds(c) {
		return result{Outcome: expired}
	}
	s.requeue(c.Lease)
	return result{}
}

// requeue returns a taken job to the back of the queue, so a job that crashes its workers does not block the others.
func (s *state) requeue(lease int) {
	s.Waiting = append(s.Waiting, s.Taken[lease].Job)
	delete(s.Taken, lease)
}

// tick advances the clock by a second, unless another command has already done so for the same second.
func (s *state) tick(c command) result {
	if c.Clock != s.Clock {
		return result{Outcome: duplicate}
	}
	s.Clock++
	for _, lease := range slices.Sorted(maps.Keys(s.Taken)) { // map iteration order differs between members
		if s.Taken[lease].Ends <= s.Clock {
			s.requeue(lease)
		}
	}
	return result{}
}

// removeFirst removes the first element of a slice. It clears the slot, which would otherwise keep the memory alive.
func removeFirst[T any](s *[]T) T {
	first := (*s)[0]
	clear((*s)[:1])
	*s = (*s)[1:]
	return first
}

func (q *queue) Snapshot() (func(io.Writer) error, error) {
	s := q.state // Apply continues while the snapshot is written, so copy everything that it modifies
	s.Waiting, s.Finished = slices.Clone(s.Waiting), slices.Clone(s.Finished)
	s.Taken, s.Known = maps.Clone(s.Taken), maps.Clone(s.Known)
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(s) }, nil
}

func (q *queue) Restore(r io.Reader) error {
	var s state // none of the old state may remain
	if err := json.NewDecoder(r).Decode(&s); err != nil {
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.state = s
	q.wake()
	return nil
}

// wake lets one of the workers waiting on this member look for a job.
func (q *queue) wake() {
	select {
	case q.ready <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// count returns the numbers of waiting and of taken jobs.
func (q *queue) count() (waiting, taken int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.Waiting), len(q.Taken)
}

// time returns the time on the queue's clock.
func (q *queue) time() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.Clock
}
