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
	length  int // of the history; the tail after it only serves to distinguish states
	opened  []balsa.StateMachine[C, R]

	rand     *rand.Rand // for batch sizes, crashes and other test decisions
	commands *rand.Rand // only for the commands, so that they can be regenerated
	log      []logEntry

	// The output of the first state machine, which all others must reproduce.
	results map[int]observed[R]      // the result of entry i
	states  map[int]observed[any]    // the state before entry i
	written map[int]observed[[]byte] // the snapshot before entry i
	digests map[int]observed[balsa.Digest]
}

// logEntry is an encoded command with its index and term.
type logEntry struct {
	index balsa.Index
	term  balsa.Term
	data  []byte
}

// observed is an observed value, and the state machine that produced it.
type observed[T any] struct {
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
		results: map[int]observed[R]{}, states: map[int]observed[any]{}, written: map[int]observed[[]byte]{},
		digests: map[int]observed[balsa.Digest]{},
	}
	s.commands = s.commandSource(round)
	return s
}

// commandSource returns a new random source that generates the history's commands from the start.
func (s *subject[C, R]) commandSource(round uint64) *rand.Rand {
	return rand.New(rand.NewPCG(s.options.Seed, 2*round+1))
}

// failure is the panic value of a failed check.
type failure struct{ text string }

func failf(format string, args ...any) { panic(failure{fmt.Sprintf(format, args...)}) }

// run runs a check, and returns its failure or panic as an error.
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

// close closes all opened state machines, and ignores errors. A state machine that failed by hanging may hang in Close
// too, so the wait is bounded.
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
	case <-time.After(stepTimeout):
	}
}

// entry returns entry i of the history, counted from 0.
func (s *subject[C, R]) entry(i int) *logEntry {
	for len(s.log) <= i {
		e := logEntry{index: 1, term: 1}
		if n := len(s.log); n > 0 {
			e = logEntry{index: s.log[n-1].index + 1, term: s.log[n-1].term}
		}
		// Leave occasional index gaps, like the no-op entry after an election.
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

// describe formats entry i for a failure message.
func (s *subject[C, R]) describe(i int) string {
	c, err := s.codec.Decode(bytes.Clone(s.entry(i).data))
	if err != nil {
		return fmt.Sprintf("command %d", i)
	}
	return fmt.Sprintf("command %d, %s", i, show(c))
}

// shownMax is the maximum number of characters printed for a value.
const shownMax = 200

// show formats a value, truncated to shownMax characters.
func show(v any) string { return excerpt([]rune(textOf(v)), 0) }

// showBoth formats two values as show does, starting shortly before their first difference.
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

// stepTimeout bounds a step that should never block.
const stepTimeout = 10 * time.Second

// await calls f, and fails the check unless it returns within stepTimeout per step. f must not depend on other
// goroutines making progress.
func await(what string, steps int, f func()) { awaitWithHint("", what, steps, f) }

// awaitWithHint is await with a hint that is appended to the timeout message.
func awaitWithHint(hint, what string, steps int, f func()) {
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
	case <-time.After(time.Duration(steps) * stepTimeout):
		failf("%s has not returned within %v%s", what, time.Duration(steps)*stepTimeout, hint)
	}
}
