package api_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// shapeProbe is the state of every shape. The shapes' methods call it, and so have no fields to set up.
type shapeProbe struct {
	sum    int
	stubs  map[string]func() error // by method: what it does instead of reading the snapshot
	called []string
}

var probed *shapeProbe

func probeRestore(method string, r io.Reader) error {
	probed.called = append(probed.called, method)
	if stub := probed.stubs[method]; stub != nil {
		return stub()
	}
	_, err := fmt.Fscan(r, &probed.sum)
	return err
}

// shapeBase has the other methods of a state machine.
type shapeBase struct{}

func (shapeBase) Apply(batch iter.Seq[balsa.Entry[int, int]]) error {
	for e := range batch {
		probed.sum += e.Command
	}
	return nil
}

func (shapeBase) Snapshot() (func(io.Writer) error, error) {
	sum := probed.sum
	return func(w io.Writer) error { _, err := fmt.Fprintln(w, sum); return err }, nil
}

// In these names, R is Restore and A is RestoreAt: rOnA declares Restore, and embeds a type that has RestoreAt.
// A method has a pointer receiver, unless the type's name starts with "value".
type (
	index = balsa.Index
	term  = balsa.Term

	interfaceA interface {
		Apply(iter.Seq[balsa.Entry[int, int]]) error
		Snapshot() (func(io.Writer) error, error)
		RestoreAt(io.Reader, index, term) error
	}
	interfaceRA interface {
		interfaceA
		Restore(io.Reader) error
	}

	hasR                struct{}
	hasA                struct{ shapeBase }
	otherA              struct{}
	hasRA               struct{ shapeBase }
	valueA              struct{ shapeBase }
	valueRA             struct{ shapeBase }
	valueRPointerA      struct{ shapeBase }
	numberA             int
	genericA[T any]     struct{ shapeBase }
	genericRA[T any]    struct{ shapeBase }
	wrongA              struct{ shapeBase }
	deepR               struct{ hasR }
	deepA               struct{ hasA }
	deepRA              struct{ hasRA }
	rOnA                struct{ hasA }
	rOnPointerA         struct{ *hasA }
	rOnValueA           struct{ valueA }
	valueROnA           struct{ *hasA }
	rOnDeepA            struct{ deepA }
	rOnInterfaceA       struct{ interfaceA }
	rOnGenericA[T any]  struct{ genericA[T] }
	rOnRA               struct{ hasRA }
	rOnPointerRA        struct{ *hasRA }
	valueROnRA          struct{ valueRA }
	rOnDeepRA           struct{ deepRA }
	rOnInterfaceRA      struct{ interfaceRA }
	rOnGenericRA[T any] struct{ genericRA[T] }
	rOnROnA             struct{ rOnA }
	aOnRA               struct{ hasRA }
	raOnRA              struct{ hasRA }
	rOnNumberA          struct {
		shapeBase
		numberA
	}
	aOnR struct {
		shapeBase
		hasR
	}
	rBesideA struct {
		hasR
		hasA
	}
	rAboveA struct {
		hasR
		deepA
	}
	rAboveRA struct {
		hasR
		deepRA
	}
	aAboveR struct {
		deepR
		hasA
	}
	aAboveRA struct {
		deepRA
		otherA
	}
	rOnTwoAs struct {
		hasA
		//lint:ignore U1000 it makes RestoreAt ambiguous
		otherA
	}
)

func (*hasR) Restore(r io.Reader) error            { return probeRestore("Restore", r) }
func (*hasRA) Restore(r io.Reader) error           { return probeRestore("Restore", r) }
func (valueRA) Restore(r io.Reader) error          { return probeRestore("Restore", r) }
func (valueRPointerA) Restore(r io.Reader) error   { return probeRestore("Restore", r) }
func (*genericRA[T]) Restore(r io.Reader) error    { return probeRestore("Restore", r) }
func (*wrongA) Restore(r io.Reader) error          { return probeRestore("Restore", r) }
func (*rOnA) Restore(r io.Reader) error            { return probeRestore("Restore", r) }
func (*rOnPointerA) Restore(r io.Reader) error     { return probeRestore("Restore", r) }
func (*rOnValueA) Restore(r io.Reader) error       { return probeRestore("Restore", r) }
func (valueROnA) Restore(r io.Reader) error        { return probeRestore("Restore", r) }
func (*rOnDeepA) Restore(r io.Reader) error        { return probeRestore("Restore", r) }
func (*rOnInterfaceA) Restore(r io.Reader) error   { return probeRestore("Restore", r) }
func (*rOnGenericA[T]) Restore(r io.Reader) error  { return probeRestore("Restore", r) }
func (*rOnRA) Restore(r io.Reader) error           { return probeRestore("Restore", r) }
func (*rOnPointerRA) Restore(r io.Reader) error    { return probeRestore("Restore", r) }
func (valueROnRA) Restore(r io.Reader) error       { return probeRestore("Restore", r) }
func (*rOnDeepRA) Restore(r io.Reader) error       { return probeRestore("Restore", r) }
func (*rOnInterfaceRA) Restore(r io.Reader) error  { return probeRestore("Restore", r) }
func (*rOnGenericRA[T]) Restore(r io.Reader) error { return probeRestore("Restore", r) }
func (*rOnROnA) Restore(r io.Reader) error         { return probeRestore("Restore", r) }
func (*raOnRA) Restore(r io.Reader) error          { return probeRestore("Restore", r) }
func (*rOnNumberA) Restore(r io.Reader) error      { return probeRestore("Restore", r) }
func (*rOnTwoAs) Restore(r io.Reader) error        { return probeRestore("Restore", r) }

func (*hasA) RestoreAt(r io.Reader, _ index, _ term) error   { return probeRestore("RestoreAt", r) }
func (*otherA) RestoreAt(r io.Reader, _ index, _ term) error { return probeRestore("RestoreAt", r) }
func (*hasRA) RestoreAt(r io.Reader, _ index, _ term) error  { return probeRestore("RestoreAt", r) }
func (valueA) RestoreAt(r io.Reader, _ index, _ term) error  { return probeRestore("RestoreAt", r) }
func (valueRA) RestoreAt(r io.Reader, _ index, _ term) error { return probeRestore("RestoreAt", r) }
func (*valueRPointerA) RestoreAt(r io.Reader, _ index, _ term) error {
	return probeRestore("RestoreAt", r)
}
func (*numberA) RestoreAt(r io.Reader, _ index, _ term) error { return probeRestore("RestoreAt", r) }
func (*genericA[T]) RestoreAt(r io.Reader, _ index, _ term) error {
	return probeRestore("RestoreAt", r)
}
func (*genericRA[T]) RestoreAt(r io.Reader, _ index, _ term) error {
	return probeRestore("RestoreAt", r)
}
func (*aOnRA) RestoreAt(r io.Reader, _ index, _ term) error  { return probeRestore("RestoreAt", r) }
func (*raOnRA) RestoreAt(r io.Reader, _ index, _ term) error { return probeRestore("RestoreAt", r) }
func (*aOnR) RestoreAt(r io.Reader, _ index, _ term) error   { return probeRestore("RestoreAt", r) }

func (*wrongA) RestoreAt(io.Reader, int) error { return nil }

// shapeKind is what a shape shows of its author's intent.
type shapeKind int

const (
	certain    shapeKind = iota // RestoreAt's own type has the Restore
	guessed                     // the methods may be unrelated
	overrides                   // as guessed, and the Restore hides another one
	uncallable                  // the shape does not implement RestorerAt
)

// shapes has the method that each release calls first, from 0.1.0 to 0.6.0. To fill in a row, copy this file into the
// release's source, and run TestRestoreShapes there: it logs the method.
var shapes = []struct {
	machine  balsa.StateMachine[int, int]
	releases string
	kind     shapeKind
}{
	{&hasRA{}, "RRRRAA", certain},
	{valueRA{}, "RRRRAA", certain},
	{&valueRA{}, "RRRRAA", certain},
	{&valueRPointerA{}, "RRRRAA", certain},
	{&genericRA[int]{}, "RRRRAA", certain},
	{&deepRA{}, "RRRRAA", certain},
	{struct{ *hasRA }{&hasRA{}}, "RRRRAA", certain},
	{&struct{ deepRA }{}, "RRRRAA", certain},
	{&struct{ genericRA[*int] }{}, "RRRRAA", certain},
	{&aOnR{}, "RRRRAA", certain},
	{&aOnRA{}, "RRRRAA", certain},
	{&raOnRA{}, "RRRRAA", certain},
	{&struct{ aOnRA }{}, "RRRRAA", certain},

	{&rBesideA{}, "RRRRAA", guessed},
	{&aAboveR{}, "RRRRAA", guessed},
	{&aAboveRA{}, "RRRRAA", guessed},
	{struct{ interfaceRA }{&hasRA{}}, "RRRRAA", guessed},
	{struct{ interfaceRA }{&rOnRA{}}, "RRRRAA", guessed},

	{&rOnA{}, "RRRRAR", guessed},
	{&rOnPointerA{&hasA{}}, "RRRRAR", guessed},
	{&rOnValueA{}, "RRRRAR", guessed},
	{valueROnA{&hasA{}}, "RRRRAR", guessed},
	{&valueROnA{&hasA{}}, "RRRRAR", guessed},
	{&rOnNumberA{}, "RRRRAR", guessed},
	{&rOnDeepA{}, "RRRRAR", guessed},
	{&rOnInterfaceA{&hasA{}}, "RRRRAR", guessed},
	{&rOnGenericA[int]{}, "RRRRAR", guessed},
	{&struct{ rOnA }{}, "RRRRAR", guessed},
	{&rOnROnA{}, "RRRRAR", guessed},
	{&rAboveA{}, "RRRRAR", guessed},

	{&rOnRA{}, "RRRRAR", overrides},
	{&rOnPointerRA{&hasRA{}}, "RRRRAR", overrides},
	{valueROnRA{}, "RRRRAR", overrides},
	{&rOnDeepRA{}, "RRRRAR", overrides},
	{&rOnInterfaceRA{&hasRA{}}, "RRRRAR", overrides},
	{&rOnGenericRA[int]{}, "RRRRAR", overrides},
	{&struct{ rOnRA }{}, "RRRRAR", overrides},
	{&rAboveRA{}, "RRRRAR", overrides},

	{valueRPointerA{}, "RRRRRR", uncallable},
	{&rOnTwoAs{}, "RRRRRR", uncallable},
	{&wrongA{}, "RRRRRR", uncallable},
}

var methodOf = map[byte]string{'R': "Restore", 'A': "RestoreAt"}

// shapeResult is the outcome of a restart from a snapshot.
type shapeResult struct {
	shapeProbe
	warnings string
	err      error
}

const shapeSum = 7

func restartShape(t *testing.T, machine balsa.StateMachine[int, int], stubs map[string]func() error) (r shapeResult) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		config := balsa.Config{Dir: "data", ID: 1, Members: []balsa.Member{{ID: 1, Address: "n1:1"}},
			FS: memfs.New(), Network: memnet.New().Host("n1"), Logger: slog.New(slog.DiscardHandler)}
		probed = &shapeProbe{}
		n, err := balsa.Open(t.Context(), config, machine)
		if err != nil {
			t.Fatal(err)
		}
		_, errPropose := n.Propose(t.Context(), shapeSum)
		_, errCompact := n.Compact(t.Context())
		if err := errors.Join(errPropose, errCompact, n.Close()); err != nil {
			t.Fatal(err)
		}
		probed = &shapeProbe{stubs: stubs}
		config.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		n, r.err = balsa.Open(t.Context(), config, machine)
		if r.err == nil {
			_, err := n.Read(t.Context(), balsa.Linearizable)
			r.err = errors.Join(err, n.Close())
		}
		r.shapeProbe, r.warnings = *probed, log.String()
	})
	return r
}

// TestRestoreShapes: if both methods work, only the one of 0.6.0 is called, and a guess causes a warning.
func TestRestoreShapes(t *testing.T) {
	for _, shape := range shapes {
		got := restartShape(t, shape.machine, nil)
		t.Logf("%T calls %v", shape.machine, got.called)
		want := methodOf[shape.releases[5]]
		if got.err != nil || got.sum != shapeSum || strings.Join(got.called, ",") != want {
			t.Errorf("%T: got %+v, want a call of %s", shape.machine, got, want)
		}
		isGuess := shape.kind == guessed || shape.kind == overrides
		if strings.Contains(got.warnings, "method="+want+" ") != isGuess {
			t.Errorf("%T: got the warnings %q", shape.machine, got.warnings)
		}
	}
}

// TestRestoreShapesWithStub: an application may have left the method empty that its release did not call.
func TestRestoreShapesWithStub(t *testing.T) {
	for _, shape := range shapes {
		for letter, stub := range methodOf {
			if strings.Count(shape.releases, string(letter)) == len(shape.releases) {
				continue // no release has restored it
			}
			if shape.kind == certain && stub == "RestoreAt" {
				continue // see TestRestoreAtMaySkip
			}
			got := restartShape(t, shape.machine, map[string]func() error{stub: func() error { return nil }})
			if got.err != nil || got.sum != shapeSum {
				t.Errorf("%T with an empty %s: got %+v", shape.machine, stub, got)
			}
		}
	}
}

// TestRestoreAtMaySkip: a state machine that already has the snapshot's state may leave the snapshot unread, as package
// hashicorp does after a full disk. A call of Restore would roll that state back.
func TestRestoreAtMaySkip(t *testing.T) {
	for _, shape := range shapes {
		if shape.kind != certain {
			continue
		}
		got := restartShape(t, shape.machine, map[string]func() error{"RestoreAt": func() error { return nil }})
		if got.err != nil || strings.Join(got.called, ",") != "RestoreAt" {
			t.Errorf("%T: got %+v, want only a call of RestoreAt", shape.machine, got)
		}
	}
}

// TestRestoreShapesWithFailingStub: a Restore that only satisfies the interface may also fail, or panic. Where
// it is called first, its error may be real, and stops the member.
func TestRestoreShapesWithFailingStub(t *testing.T) {
	errStub := errors.New("not implemented")
	fails := map[string]func() error{"Restore": func() error { return errStub }}
	panics := map[string]func() error{"Restore": func() error { panic(errStub) }}
	for _, shape := range shapes {
		if shape.releases[5] == 'R' {
			if got := restartShape(t, shape.machine, fails); !errors.Is(got.err, errStub) {
				t.Errorf("%T: got %+v", shape.machine, got)
			}
			continue
		}
		for _, stubs := range []map[string]func() error{fails, panics} {
			if got := restartShape(t, shape.machine, stubs); got.err != nil || got.sum != shapeSum {
				t.Errorf("%T: got %+v", shape.machine, got)
			}
			// RestoreAt may need only the index.
			withEmpty := map[string]func() error{"Restore": stubs["Restore"], "RestoreAt": func() error { return nil }}
			if got := restartShape(t, shape.machine, withEmpty); got.err != nil {
				t.Errorf("%T with an empty RestoreAt: got %+v", shape.machine, got)
			}
		}
	}
}

// TestUnreadSnapshotIsReported: if no method reads the snapshot, the member logs that, or stops.
func TestUnreadSnapshotIsReported(t *testing.T) {
	empty, fails := func() error { return nil }, func() error { return errors.New("no temporary directory") }
	for _, shape := range shapes {
		got := restartShape(t, shape.machine, map[string]func() error{"Restore": empty, "RestoreAt": empty})
		if got.err != nil || !strings.Contains(got.warnings, "did not read the snapshot") {
			t.Errorf("%T with empty methods: got %+v", shape.machine, got)
		}
		got = restartShape(t, shape.machine, map[string]func() error{"Restore": fails, "RestoreAt": fails})
		if got.err == nil {
			t.Errorf("%T with failing methods: got %+v", shape.machine, got)
		}
	}
}
