package restoremethod

import (
	"io"
	"testing"
)

type both struct{ state []byte }

func (b *both) Restore(r io.Reader) (err error)          { b.state, err = io.ReadAll(r); return err }
func (b *both) RestoreAt(r io.Reader, _, _ uint64) error { return b.Restore(r) }

// stub has a Restore that is small enough to be inlined into its wrappers.
type stub struct{ both }

func (*stub) Restore(io.Reader) error                    { return nil }
func (s *stub) RestoreAt(r io.Reader, _, _ uint64) error { return s.both.Restore(r) }

type generic[T any] struct{}

func (*generic[T]) Restore(io.Reader) error                   { return nil }
func (*generic[T]) RestoreAt(io.Reader, uint64, uint64) error { return nil }

type twoMethods interface {
	Restore(io.Reader) error
	RestoreAt(io.Reader, uint64, uint64) error
}

type (
	ownRestore            struct{ both }
	valueRestore          struct{ *both }
	genericRestore[T any] struct{ generic[T] }
	interfaceRestore      struct{ twoMethods }
	ownRestoreAt          struct{ both }
	recursive             struct {
		*recursive
		ownRestore
	}
)

func (m *ownRestore) Restore(r io.Reader) error                  { return m.both.Restore(r) }
func (m valueRestore) Restore(r io.Reader) error                 { return m.both.Restore(r) }
func (m *genericRestore[T]) Restore(r io.Reader) error           { return m.generic.Restore(r) }
func (m interfaceRestore) Restore(r io.Reader) error             { return m.twoMethods.Restore(r) }
func (m *ownRestoreAt) RestoreAt(r io.Reader, i, t uint64) error { return m.both.RestoreAt(r, i, t) }

type (
	embedsBoth           struct{ both }
	embedsStub           struct{ stub }
	embedsGeneric[T any] struct{ generic[T] }
)

func TestAmbiguousShapes(t *testing.T) {
	for want, machines := range map[bool][]twoMethods{
		true: {
			&ownRestore{}, valueRestore{}, &valueRestore{}, &genericRestore[int]{}, &genericRestore[*both]{},
			interfaceRestore{}, &struct{ ownRestore }{}, &recursive{recursive: &recursive{}},
			struct{ twoMethods }{},
		},
		false: {
			&both{}, &stub{}, &generic[int]{}, &ownRestoreAt{}, &embedsBoth{}, &embedsStub{}, &embedsGeneric[int]{},
			struct{ *both }{}, &struct{ ownRestoreAt }{},
		},
	} {
		for _, m := range machines {
			if got := isAmbiguous(m); got != want {
				t.Errorf("%T: got %v", m, got)
			}
		}
	}
}
