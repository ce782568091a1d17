package balsatest

import (
	"bytes"
	"fmt"
	"io"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa"
)

// player applies the history to a state machine, and compares its results and state with those of the others.
type player[C, R any] struct {
	s       *subject[C, R]
	name    string
	machine balsa.StateMachine[C, R]
	at      int     // entries that the state machine has applied
	given   []given // commands that the state machine received, and may still reference

	late atomic.Pointer[int] // the first entry whose Reply was called after Apply had returned
}

// given is the bytes of a command that a state machine was given.
type given struct {
	entry int
	data  []byte
}

// player returns a player with a state machine that has applied nothing.
func (s *subject[C, R]) player(format string, args ...any) *player[C, R] {
	m := s.create()
	s.opened = append(s.opened, m)
	s.codec, _ = balsa.CodecsFor(m)
	return &player[C, R]{s: s, name: fmt.Sprintf(format, args...), machine: m}
}

// to applies the history up to an entry. size chooses the sizes of the batches.
func (p *player[C, R]) to(end int, size func() int) *player[C, R] {
	for p.at < end {
		p.apply(min(size(), end-p.at))
	}
	return p
}

// These functions choose the sizes of batches.
func one() int { return 1 }

func (s *subject[C, R]) some() int { return 1 + s.rand.IntN(12) }

func (s *subject[C, R]) all() int { return s.length + tail }

// end applies the rest of the history and the commands after it, and checks the state one last
// time.
func (p *player[C, R]) end() {
	p.to(p.s.length+tail, p.s.some)
	p.checkGiven()
}

// apply gives the state machine a batch of the next n entries.
func (p *player[C, R]) apply(n int) {
	if err := p.give(n, p.decode); err != nil {
		failf("%s: Apply of commands %d to %d: %v\nAn error stops the member. To reject a command, reply with a "+
			"value of R.",
			p.name, p.at, p.at+n-1, err)
	}
}

// decode returns the command of entry i, as the state machine gets it from the log.
func (p *player[C, R]) decode(i int) C {
	g := given{entry: i, data: bytes.Clone(p.s.entry(i).data)}
	g.data = g.data[:len(g.data):len(g.data)]
	p.given = append(p.given, g)
	c, err := p.s.codec.Decode(g.data)
	if err != nil {
		failf("command %d cannot be decoded: %v\nEvery member would stop at it, at every start.", i, err)
	}
	return c
}

// give gives the state machine the next n entries. command returns their commands. The error is that of Apply.
func (p *player[C, R]) give(n int, command func(i int) C) error {
	from := p.at
	b := batch[C, R]{p: p, from: from, values: make([]R, n), digests: make([]balsa.Digest, n), command: command}
	err := p.machine.Apply(b.each)
	// A reply that comes too late waits for the lock, and is reported after a later batch.
	b.mu.Lock()
	defer b.mu.Unlock()
	b.over = true
	switch {
	case err != nil:
		return err
	case b.next < n:
		failf("%s: Apply returned from its batch of %d commands before %s", p.name, n, p.s.describe(from+b.next))
	}
	p.at += n
	if late := p.late.Load(); late != nil {
		failf("%s: Reply to %s was called after Apply had returned\nIts caller gets the zero %T.",
			p.name, p.s.describe(*late), *new(R))
	}
	for k := range n {
		p.compareResult(from+k, b.values[k], n)
		p.compareDigest(from+k, b.digests[k], n)
	}
	p.look()
	return nil
}

// batch is some entries, as a state machine sees them.
type batch[C, R any] struct {
	p       *player[C, R]
	from    int
	command func(i int) C
	next    int // the next one to give, counted from the batch's first
	digests []balsa.Digest

	mu     sync.Mutex
	values []R
	over   bool
}

func (b *batch[C, R]) each(yield func(balsa.Entry[C, R]) bool) {
	for k := range b.values {
		e := b.p.s.entry(b.from + k)
		b.next = k
		entry := balsa.NewEntry(e.index, e.term, b.command(b.from+k), func(r R) { b.reply(k, r) })
		if !yield(entry.CaptureDigest(&b.digests[k])) {
			return
		}
	}
	b.next = len(b.values)
}

func (b *batch[C, R]) reply(k int, r R) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.over {
		b.p.late.CompareAndSwap(nil, new(b.from+k))
		return
	}
	b.values[k] = r
}

// compareResult compares the result of entry i with that of another state machine, if there is one.
func (p *player[C, R]) compareResult(i int, r R, n int) {
	by := fmt.Sprintf("%s, in a batch of %d", p.name, n)
	first, ok := p.s.results[i]
	if !ok {
		p.s.results[i] = seen[R]{r, by}
	} else if !p.s.options.Equal(first.value, r) {
		was, is := showBoth(first.value, r)
		failf("%s gets the reply %s from %s,\nand %s from %s\nMembers would diverge.",
			p.s.describe(i), was, first.by, is, by)
	}
}

// compareDigest is compareResult for the digest of entry i.
func (p *player[C, R]) compareDigest(i int, d balsa.Digest, n int) {
	if d.Version == 0 && d.Sum != 0 {
		failf("%s gets a digest with version 0, which members ignore\nSet Digest.Version.", p.s.describe(i))
	}
	first, ok := p.s.digests[i]
	if !ok {
		p.s.digests[i] = seen[balsa.Digest]{d, fmt.Sprintf("%s, in a batch of %d", p.name, n)}
	} else if first.value != d {
		failf("%s gets the digest %+v from %s,\nand %+v from %s, in a batch of %d\nA member would stop as diverged.",
			p.s.describe(i), first.value, first.by, d, p.name, n)
	}
}

// look compares the state with that of another state machine after the same entry. Without Options.State there is
// nothing to compare.
func (p *player[C, R]) look() {
	if p.s.options.State == nil {
		return
	}
	state := p.s.options.State(p.machine)
	first, ok := p.s.states[p.at]
	if !ok {
		p.s.states[p.at] = seen[any]{state, p.name}
	} else if !reflect.DeepEqual(first.value, state) {
		was, is := showBoth(first.value, state)
		failf("after %d commands the state is %s of %s,\nand %s of %s\nMembers would diverge.",
			p.at, was, first.by, is, p.name)
	}
}

// checkGiven checks that the state machine has not changed the commands that it was given.
func (p *player[C, R]) checkGiven() {
	for _, g := range p.given {
		if want := p.s.entry(g.entry).data; !bytes.Equal(g.data, want) {
			failf("%s has changed the bytes of %s, from %q to %q\nThey belong to the log, and may still be sent to "+
				"other members.",
				p.name, p.s.describe(g.entry), want, g.data)
		}
	}
}

// pin takes a snapshot. The function that it returns writes it once.
func (p *player[C, R]) pin() func(io.Writer) error {
	write, err := p.machine.Snapshot()
	if err != nil {
		failf("%s: Snapshot after %d commands: %v", p.name, p.at, err)
	}
	return write
}

// snapshot takes a snapshot, and returns its bytes.
func (p *player[C, R]) snapshot() []byte {
	var b bytes.Buffer
	if err := p.pin()(&b); err != nil {
		failf("%s: the snapshot after %d commands cannot be written: %v", p.name, p.at, err)
	}
	p.compareBytes(p.at, b.Bytes())
	return b.Bytes()
}

// compareBytes compares a snapshot after at commands with another one of the same state, if Options.SameBytes asks
// for it.
func (p *player[C, R]) compareBytes(at int, b []byte) {
	if !p.s.options.SameBytes {
		return
	}
	first, ok := p.s.written[at]
	if !ok {
		p.s.written[at] = seen[[]byte]{bytes.Clone(b), p.name}
	} else if !bytes.Equal(first.value, b) {
		was, is := showBoth(first.value, b)
		failf("after %d commands the snapshot of %s is\n%s,\nand that of %s\n%s", at, first.by, was, p.name, is)
	}
}

// restore replaces the state with that of a snapshot after at commands.
func (p *player[C, R]) restore(r io.Reader, at int) *player[C, R] {
	if err := p.s.restoreMachine(p.machine, r, at); err != nil {
		failf("%s: Restore of the snapshot after %d commands: %v", p.name, at, err)
	}
	p.at = at
	p.look()
	return p
}

// restoreMachine restores a state machine from a snapshot after at commands. As in a member, a RestorerAt receives the
// index and term.
func (s *subject[C, R]) restoreMachine(m balsa.StateMachine[C, R], r io.Reader, at int) error {
	restorer, ok := m.(balsa.RestorerAt)
	if !ok {
		return m.Restore(r)
	}
	var last logged
	if at > 0 {
		last = *s.entry(at - 1)
	}
	return restorer.RestoreAt(r, last.index, last.term)
}
