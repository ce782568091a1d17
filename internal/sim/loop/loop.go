package loop

import (
	"math/rand/v2"
	"time"
)

// Loop is a run's event queue, clock, random source and trace hash.
type Loop struct {
	Seed  uint64
	Now   time.Duration // virtual
	Rand  *rand.Rand    // the current source: events draw from the one that was current when they were scheduled
	queue queue
	Steps uint64 // events so far
	Trace uint64 // hash of everything that has happened

	Halted bool          // no further events run
	Until  time.Duration // no event after this time runs; zero means no limit
	Over   func()        // called in place of the first event after Until
	Pause  func()        // called after each event, and may block for long; may be nil
}

// NewLoop returns the loop of a seed's run, at time zero.
func NewLoop(seed uint64) *Loop {
	return &Loop{Seed: seed, Rand: rand.New(rand.NewPCG(seed, 0)), Trace: seed}
}

// After schedules f to run after the delay.
func (l *Loop) After(delay time.Duration, f func()) {
	l.queue.push(event{at: l.Now + delay, order: l.queue.pushed, rand: l.Rand, f: f})
}

// Run runs events until time end, until done returns true, or until the loop is halted. done may be nil.
func (l *Loop) Run(end time.Duration, done func() bool) {
	was := l.Rand
	defer func() { l.Rand = was }()
	for !l.Halted && len(l.queue.events) > 0 && l.queue.events[0].at <= end {
		e := l.queue.pop()
		if l.Until > 0 && e.at > l.Until {
			l.Over()
			return
		}
		l.Now = e.at
		l.Steps++
		l.Mix(uint64(e.at), e.order)
		l.Rand = e.rand
		e.f()
		if l.Pause != nil {
			l.Pause()
		}
		if done != nil && done() {
			return
		}
	}
	l.Now = max(l.Now, end)
}

// Chance returns true with probability n/1000.
func (l *Loop) Chance(n int) bool { return l.Rand.IntN(1000) < n }

// Stream returns the random source for a purpose and two numbers. It is the same in every run of the seed, whatever
// else was drawn, so omitting a decision changes only its own consequences.
func (l *Loop) Stream(purpose, a, b uint64) *rand.Rand {
	// Mix each number in turn: in a plain sum, different combinations of small numbers would collide.
	return rand.New(rand.NewPCG(l.Seed, Mix(Mix(Mix(0, purpose), a), b)))
}

// With makes r the current source while f runs. It restores the previous one even if f panics, as it does when a
// process dies in f.
func (l *Loop) With(r *rand.Rand, f func()) {
	was := l.Rand
	l.Rand = r
	defer func() { l.Rand = was }()
	f()
}

// Apart runs f with its own random source. However much f draws, later draws are unaffected.
func (l *Loop) Apart(f func()) {
	l.With(rand.New(rand.NewPCG(l.Rand.Uint64(), l.Rand.Uint64())), f)
}

// Mix adds values to the trace.
func (l *Loop) Mix(vs ...uint64) {
	for _, v := range vs {
		l.Trace = Mix(l.Trace, v)
	}
}

// Mix returns the hash h with v added (the finalizer of splitmix64).
func Mix(h, v uint64) uint64 {
	h += v + 0x9e3779b97f4a7c15
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}

// MixBytes returns the hash h with the bytes b added.
func MixBytes(h uint64, b []byte) uint64 {
	for ; len(b) >= 8; b = b[8:] {
		h = Mix(h, uint64(b[0])|uint64(b[1])<<8|uint64(b[2])<<16|uint64(b[3])<<24|
			uint64(b[4])<<32|uint64(b[5])<<40|uint64(b[6])<<48|uint64(b[7])<<56)
	}
	tail := uint64(len(b))
	for _, c := range b {
		tail = tail<<8 | uint64(c)
	}
	return Mix(h, tail)
}

// Pick returns one of the choices.
func Pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// Between returns a duration in [from, to).
func Between(r *rand.Rand, from, to time.Duration) time.Duration {
	return from + time.Duration(r.Int64N(int64(max(1, to-from))))
}
