package balsatest

import (
	"bytes"
	"fmt"
	"io"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/host/restoremethod"
)

// player applies the history to a state machine, and compares its results and state with those of the others.
type player[C, R any] struct {
	s         *subject[C, R]
	name      string
	machine   balsa.StateMachine[C, R]
	applied   int                // entries that the state machine has applied
	delivered []deliveredCommand // commands that the state machine received, and may still reference

	late atomic.Pointer[int] // the first entry whose Reply was called after Apply had returned
}

// deliveredCommand is the encoded form of a command that was passed to a state machine.
type deliveredCommand struct {
	entry int
	data  []byte
}

// player returns a player with a state machine that has applied nothing.
func (s *subject[C, R]) player(format string, args ...any) *player[C, R] {
	m := s.create()
	s.adopt(m)
	return &player[C, R]{s: s, name: fmt.Sprintf(format, args...), machine: m}
}

// adopt accepts or rejects a new state machine as Open does, and closes it at the end of the check.
func (s *subject[C, R]) adopt(m balsa.StateMachine[C, R]) {
	s.opened = append(s.opened, m)
	if err := balsa.CheckStateMachine(m); err != nil {
		failf("%v", err)
	}
	s.codec, _ = balsa.CodecsFor(m)
}

// applyTo applies the history up to entry end. size chooses the size of each batch.
func (p *player[C, R]) applyTo(end int, size func() int) *player[C, R] {
	for p.applied < end {
		p.apply(min(size(), end-p.applied))
	}
	return p
}

// These functions choose the sizes of batches.
func one() int { return 1 }

func (s *subject[C, R]) some() int { return 1 + s.rand.IntN(12) }

func (s *subject[C, R]) all() int { return s.length + tail }

// finish applies the rest of the history and its tail, and checks that no command was modified.
func (p *player[C, R]) finish() {
	p.applyTo(p.s.length+tail, p.s.some)
	p.checkUnmodified()
}

// apply applies the next n entries as one batch, and fails the check on an error.
func (p *player[C, R]) apply(n int) {
	if err := p.tryApply(n, p.decode); err != nil {
		failf("%s: Apply of commands %d to %d: %v\nAn error stops the member. To reject a command, reply with a "+
			"value of R.",
			p.name, p.applied, p.applied+n-1, err)
	}
}

// decode returns the command of entry i, decoded from its bytes in the log.
func (p *player[C, R]) decode(i int) C {
	g := deliveredCommand{entry: i, data: bytes.Clone(p.s.entry(i).data)}
	g.data = g.data[:len(g.data):len(g.data)]
	p.delivered = append(p.delivered, g)
	c, err := p.s.codec.Decode(g.data)
	if err != nil {
		failf("command %d cannot be decoded: %v\nEvery member would stop at it, at every start.", i, err)
	}
	return c
}

// tryApply applies the next n entries as one batch, and returns the error of Apply. command supplies their commands.
func (p *player[C, R]) tryApply(n int, command func(i int) C) error {
	from := p.applied
	b := batch[C, R]{p: p, from: from, values: make([]R, n), digests: make([]balsa.Digest, n), command: command}
	err := p.machine.Apply(b.each)
	// A late Reply blocks on the lock, and is reported after a later batch.
	b.mu.Lock()
	defer b.mu.Unlock()
	b.returned = true
	switch {
	case err != nil:
		return err
	case b.next < n:
		failf("%s: Apply returned from its batch of %d commands before %s", p.name, n, p.s.describe(from+b.next))
	}
	p.applied += n
	if late := p.late.Load(); late != nil {
		failf("%s: Reply to %s was called after Apply had returned\nIts caller gets the zero %T.",
			p.name, p.s.describe(*late), *new(R))
	}
	for k := range n {
		p.compareResult(from+k, b.values[k], n)
		p.compareDigest(from+k, b.digests[k], n)
	}
	p.compareState()
	return nil
}

// batch is the entries of one Apply call, and the results that they receive.
type batch[C, R any] struct {
	p       *player[C, R]
	from    int
	command func(i int) C
	next    int // the next entry to yield, relative to from
	digests []balsa.Digest

	mu       sync.Mutex
	values   []R
	returned bool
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
	if b.returned {
		b.p.late.CompareAndSwap(nil, new(b.from+k))
		return
	}
	b.values[k] = r
}

// compareResult compares the result of entry i with the first one recorded for it, or records it.
func (p *player[C, R]) compareResult(i int, r R, n int) {
	by := fmt.Sprintf("%s, in a batch of %d", p.name, n)
	first, ok := p.s.results[i]
	if !ok {
		p.s.results[i] = observed[R]{r, by}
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
		p.s.digests[i] = observed[balsa.Digest]{d, fmt.Sprintf("%s, in a batch of %d", p.name, n)}
	} else if first.value != d {
		failf("%s gets the digest %+v from %s,\nand %+v from %s, in a batch of %d\nA member would stop as diverged.",
			p.s.describe(i), first.value, first.by, d, p.name, n)
	}
}

// compareState compares the state with that of another state machine after the same entry. It does nothing without
// Options.State.
func (p *player[C, R]) compareState() {
	if p.s.options.State == nil {
		return
	}
	state := p.s.options.State(p.machine)
	first, ok := p.s.states[p.applied]
	if !ok {
		p.s.states[p.applied] = observed[any]{state, p.name}
	} else if !reflect.DeepEqual(first.value, state) {
		was, is := showBoth(first.value, state)
		failf("after %d commands the state is %s of %s,\nand %s of %s\nMembers would diverge.",
			p.applied, was, first.by, is, p.name)
	}
}

// checkUnmodified checks that the state machine has not modified the commands that it received.
func (p *player[C, R]) checkUnmodified() {
	for _, g := range p.delivered {
		if want := p.s.entry(g.entry).data; !bytes.Equal(g.data, want) {
			failf("%s has changed the bytes of %s, from %q to %q\nThey belong to the log, and may still be sent to "+
				"other members.",
				p.name, p.s.describe(g.entry), want, g.data)
		}
	}
}

// pin calls Snapshot, and returns its write function, which must be called once.
func (p *player[C, R]) pin() func(io.Writer) error {
	write, err := p.machine.Snapshot()
	if err != nil {
		failf("%s: Snapshot after %d commands: %v", p.name, p.applied, err)
	}
	return write
}

// snapshot takes a snapshot, and returns its bytes.
func (p *player[C, R]) snapshot() []byte {
	var b bytes.Buffer
	if err := p.pin()(&b); err != nil {
		failf("%s: the snapshot after %d commands cannot be written: %v", p.name, p.applied, err)
	}
	p.compareBytes(p.applied, b.Bytes())
	return b.Bytes()
}

// compareBytes compares a snapshot after at commands with the first one of the same state, if Options.SameBytes is set.
func (p *player[C, R]) compareBytes(at int, b []byte) {
	if !p.s.options.SameBytes {
		return
	}
	first, ok := p.s.written[at]
	if !ok {
		p.s.written[at] = observed[[]byte]{bytes.Clone(b), p.name}
	} else if !bytes.Equal(first.value, b) {
		was, is := showBoth(first.value, b)
		failf("after %d commands the snapshot of %s is\n%s,\nand that of %s\n%s", at, first.by, was, p.name, is)
	}
}

// restore replaces the state with that of a snapshot after at commands.
func (p *player[C, R]) restore(r io.Reader, at int) *player[C, R] {
	return p.restoreThrough(func(r io.Reader) io.Reader { return r }, r, at)
}

// restoreThrough is restore for a state machine that reads through the result of wrap.
func (p *player[C, R]) restoreThrough(wrap func(io.Reader) io.Reader, r io.Reader, at int) *player[C, R] {
	err := restoremethod.RequireRead(r, func(r io.Reader) error { return p.s.restoreMachine(p.machine, wrap(r), at) })
	if err != nil {
		failf("%s: Restore of the snapshot after %d commands: %v", p.name, at, err)
	}
	p.applied = at
	p.compareState()
	return p
}

// restoreMachine restores a state machine from a snapshot after at commands. As in a member, a RestorerAt receives the
// index and term.
func (s *subject[C, R]) restoreMachine(m balsa.StateMachine[C, R], r io.Reader, at int) error {
	var last logEntry
	if at > 0 {
		last = *s.entry(at - 1)
	}
	return restoremethod.Restore(m, r, last.index, last.term)
}
