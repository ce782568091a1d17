package balsatest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"runtime/debug"
	"time"

	"github.com/balsa-raft/balsa"
)

// Options configure the tests. The zero value is valid.
type Options[C, R any] struct {
	// Equal compares the results of one command on two state machines. The default is reflect.DeepEqual.
	Equal func(a, b R) bool
	// State returns a copy of the state that readers can see. The tests compare it with reflect.DeepEqual. By default
	// they compare only results.
	State func(balsa.StateMachine[C, R]) any
	// SameBytes declares that state machines with equal state write byte-identical snapshots. The tests then check it.
	SameBytes bool
	// Commands is the length of the longest history. Zero means 200.
	Commands int
	// Seed chooses the histories. The same seed gives the same histories.
	Seed uint64
}

func (o Options[C, R]) withDefaults() Options[C, R] {
	if o.Equal == nil {
		o.Equal = func(a, b R) bool { return reflect.DeepEqual(a, b) }
	}
	if o.Commands == 0 {
		o.Commands = 200
	}
	return o
}

// subject is a kind of state machine and one history of commands. It records the results of the state machines that
// applied the history.
type subject[C, R any] struct {
	options Options[C, R]
	create  func() balsa.StateMachine[C, R]
	command func(*rand.Rand) C
	codec   balsa.Codec[C]
	length  int // of the history; the commands after it only serve to tell states apart
	opened  []balsa.StateMachine[C, R]

	rand     *rand.Rand // for what happens to the state machines
	commands *rand.Rand // only for the commands, so that they can be made again
	log      []logged

	// What the first state machine has produced; all others must produce the same.
	results map[int]seen[R]      // the result of entry i
	states  map[int]seen[any]    // the state before entry i
	written map[int]seen[[]byte] // the snapshot before entry i
	digests map[int]seen[balsa.Digest]
}

// logged is a command as the log has it.
type logged struct {
	index balsa.Index
	term  balsa.Term
	data  []byte
}

// seen is an observed value, and the state machine that produced it.
type seen[T any] struct {
	value T
	by    string
}

// tail is how many commands after the history are used to check whether two states are the same.
const tail = 50

func newSubject[C, R any](
	create func() balsa.StateMachine[C, R], command func(*rand.Rand) C, o Options[C, R], round uint64,
) *subject[C, R] {
	o = o.withDefaults()
	s := &subject[C, R]{
		options: o, create: create, command: command, codec: balsa.CodecFor[C](),
		length:  max(1, o.Commands>>(2*(rounds-1-round))),
		rand:    rand.New(rand.NewPCG(o.Seed, 2*round)),
		results: map[int]seen[R]{}, states: map[int]seen[any]{}, written: map[int]seen[[]byte]{},
		digests: map[int]seen[balsa.Digest]{},
	}
	s.commands = s.sameCommands(round)
	return s
}

// sameCommands returns a source that makes the commands of the history, from the first one on.
func (s *subject[C, R]) sameCommands(round uint64) *rand.Rand {
	return rand.New(rand.NewPCG(s.options.Seed, 2*round+1))
}

// failure is the value with which a check panics if the state machine does not pass.
type failure struct{ text string }

func failf(format string, args ...any) { panic(failure{fmt.Sprintf(format, args...)}) }

// run lets a check run to its end. The error says why the state machine does not pass.
func (s *subject[C, R]) run(check func(*subject[C, R])) (err error) {
	defer s.close()
	defer func() {
		switch r := recover().(type) {
		case nil:
		case failure:
			err = errors.New(r.text)
		default:
			err = fmt.Errorf("a panic: %v\n%s", r, debug.Stack())
		}
	}()
	check(s)
	return nil
}

// close closes the state machines that were opened. Whether Close works is for their own tests. One that has failed
// because it hangs may hang in Close, too, and is left.
func (s *subject[C, R]) close() {
	opened, closed := s.opened, make(chan struct{})
	s.opened = nil
	go func() {
		defer close(closed)
		for _, m := range opened {
			if c, ok := m.(io.Closer); ok {
				c.Close()
			}
		}
	}()
	select {
	case <-closed:
	case <-time.After(patience):
	}
}

// entry returns entry i of the history, counted from 0.
func (s *subject[C, R]) entry(i int) *logged {
	for len(s.log) <= i {
		e := logged{index: 1, term: 1}
		if n := len(s.log); n > 0 {
			e = logged{index: s.log[n-1].index + 1, term: s.log[n-1].term}
		}
		// Sometimes an entry is not for the state machine, as after an election.
		if s.rand.IntN(8) == 0 {
			e.index++
			e.term += balsa.Term(s.rand.IntN(2))
		}
		var err error
		if e.data, err = s.codec.Append(nil, s.command(s.commands)); err != nil {
			failf("command %d cannot be encoded: %v", i, err)
		}
		s.log = append(s.log, e)
	}
	return &s.log[i]
}

// describe returns entry i for people.
func (s *subject[C, R]) describe(i int) string {
	c, err := s.codec.Decode(bytes.Clone(s.entry(i).data))
	if err != nil {
		return fmt.Sprintf("command %d", i)
	}
	return fmt.Sprintf("command %d, %s", i, show(c))
}

// shownMax is how many characters of a value are shown.
const shownMax = 200

// show returns a value on one line of limited length.
func show(v any) string { return excerpt([]rune(textOf(v)), 0) }

// showBoth returns two values as show does, from a little before the offset where they differ.
func showBoth(a, b any) (string, string) {
	x, y := []rune(textOf(a)), []rune(textOf(b))
	same := 0
	for same < min(len(x), len(y)) && x[same] == y[same] {
		same++
	}
	from := max(0, same-shownMax/4)
	if max(len(x), len(y)) <= shownMax {
		from = 0
	}
	return excerpt(x, from), excerpt(y, from)
}

func textOf(v any) string {
	switch v := v.(type) {
	case error:
		return v.Error()
	case []byte:
		return fmt.Sprintf("%q", v)
	}
	return fmt.Sprintf("%+v", v)
}

func excerpt(text []rune, from int) string {
	before, after := "", ""
	if text = text[from:]; from > 0 {
		before = "..."
	}
	if len(text) > shownMax {
		text, after = text[:shownMax], "..."
	}
	return before + string(text) + after
}

// position returns an index in the history, most often near its end.
func (s *subject[C, R]) position() int {
	if s.rand.IntN(4) == 0 {
		return s.rand.IntN(s.length + 1)
	}
	return s.length - s.rand.IntN(s.length/4+1)
}

// patience is how long a step may take that nothing should hold up.
const patience = 10 * time.Second

// await calls f, and fails if f does not return in time. f consists of so many steps, and must not depend on
// anything else that goes on.
func await(what string, steps int, f func()) { awaitOr("", what, steps, f) }

// awaitOr is await with a hint for those whose f does not return.
func awaitOr(hint, what string, steps int, f func()) {
	done := make(chan any, 1)
	go func() {
		defer func() { done <- recover() }()
		f()
	}()
	select {
	case r := <-done:
		if r != nil {
			panic(r)
		}
	case <-time.After(time.Duration(steps) * patience):
		failf("%s has not returned within %v%s", what, time.Duration(steps)*patience, hint)
	}
}
