package balsa

import (
	"fmt"
	"io"
	"reflect"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/errprefix"
	"github.com/balsa-raft/balsa/internal/host/restoremethod"
	"github.com/balsa-raft/balsa/internal/node/nearmiss"
)

// CheckStateMachine returns an error if m almost implements an optional interface, such as OnDiskStateMachine. Balsa
// would never call those methods, and could apply commands twice. The error shows the right signatures. Open,
// StartGroup, balsatest and sim make this check themselves. It calls no method of m, and rejects:
//
//   - a method with another signature, or a part of an interface;
//   - a method with a pointer receiver, if m is not a pointer;
//   - a method that two embedded fields have, so that m has none;
//   - a wrapper with a field of type StateMachine, if it hides OnDiskStateMachine or VersionedStateMachine;
//   - Restore and RestoreAt from unrelated types: see RestorerAt.
//
// A single method that shares only a common name, such as Applied() int or Sync(peer string), is accepted.
func CheckStateMachine[C, R any](m StateMachine[C, R]) error {
	if m == nil {
		return nil
	}
	for _, optional := range optionalInterfaces[C, R]() {
		if err := optional.Check(m, reflect.TypeFor[StateMachine[C, R]]()); err != nil {
			return errprefix.Errorf("balsa: %w", err)
		}
	}
	return restoremethod.Check(m)
}

// optionalInterfaces lists the interfaces that Open detects by their methods.
func optionalInterfaces[C, R any]() []nearmiss.Interface {
	command, result := reflect.TypeFor[C](), reflect.TypeFor[R]()
	onDisk := []nearmiss.Method{{
		Signature: "Applied() (balsa.Index, balsa.Term, error)",
		Find:      func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("Applied") },
		Resembles: func(f reflect.Type) bool { return f.NumOut() == 3 || hasResult(f, isType[Term]) },
	}, {
		Signature: "Sync() error",
		Find:      func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("Sync") },
	}}
	return []nearmiss.Interface{{
		Name: "OnDiskStateMachine", Type: reflect.TypeFor[OnDiskStateMachine](), Methods: onDisk, MustForward: true,
	}, {
		Name: "OnDemandSnapshotter", Type: reflect.TypeFor[OnDemandSnapshotter](), Inherited: onDisk,
		Methods: []nearmiss.Method{{
			Signature: "KeepsAlone() (stateBytes int64, yes bool)",
			Find:      func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("KeepsAlone") },
			Resembles: anySignature,
		}},
	}, {
		Name: "ResultStore", Type: reflect.TypeFor[ResultStore](), Inherited: onDisk,
		Methods: []nearmiss.Method{{
			Signature: "LoadResult(balsa.Index) ([]byte, error)",
			Find:      func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("LoadResult") },
			Resembles: takesIndex,
		}, {
			Signature: "DeleteResults(through balsa.Index) error",
			Find:      func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("DeleteResults") },
			Resembles: takesIndex,
		}},
	}, {
		Name: "RestorerAt", Type: reflect.TypeFor[RestorerAt](),
		Methods: []nearmiss.Method{{
			Signature: "RestoreAt(io.Reader, balsa.Index, balsa.Term) error",
			Find:      func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("RestoreAt") },
			Resembles: func(f reflect.Type) bool {
				return hasParameter(f, implements[io.Reader]) || hasParameter(f, isType[Term])
			},
		}},
	}, {
		Name: "LateApplier", Type: reflect.TypeFor[LateApplier](),
		Methods: []nearmiss.Method{{
			Signature: "AppliesAfterOpen()",
			Find:      func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("AppliesAfterOpen") },
			Resembles: anySignature,
		}},
	}, {
		Name: fmt.Sprintf("VersionedStateMachine[%v]", command), Type: reflect.TypeFor[VersionedStateMachine[C]](),
		MustForward: true,
		Methods: []nearmiss.Method{{
			Signature: "CommandVersion() int",
			Find:      func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("CommandVersion") },
			Resembles: anySignature,
		}, {
			Signature: fmt.Sprintf("VersionOf(%v) int", command),
			Find:      func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("VersionOf") },
		}},
	}, {
		Name: fmt.Sprintf("CodecProvider[%v, %v]", command, result), Type: reflect.TypeFor[CodecProvider[C, R]](),
		Methods: []nearmiss.Method{{
			Signature: fmt.Sprintf("Codecs() (balsa.Codec[%v], balsa.Codec[%v])", command, result),
			Find:      func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("Codecs") },
			Resembles: func(f reflect.Type) bool { return f.NumOut() == 2 || hasResult(f, implements[Codec[C]]) },
		}},
	}}
}

func anySignature(reflect.Type) bool { return true }

func takesIndex(f reflect.Type) bool { return hasParameter(f, isType[Index]) }

func isType[T any](t reflect.Type) bool { return t == reflect.TypeFor[T]() }

func implements[T any](t reflect.Type) bool { return t.Implements(reflect.TypeFor[T]()) }

func hasParameter(f reflect.Type, matches func(reflect.Type) bool) bool {
	return slices.ContainsFunc(slices.Collect(f.Ins()), matches)
}

func hasResult(f reflect.Type, matches func(reflect.Type) bool) bool {
	return slices.ContainsFunc(slices.Collect(f.Outs()), matches)
}

// RequireRead calls restore with the snapshot in r. It fails if restore returns nil although it has left more unread
// than a short trailer, or has ignored a read error. Balsa checks every state machine's Restore in this way. Use it in
// a state machine that passes snapshots on to another one.
//
// A trailer has up to 64 bytes, or up to 1,536 of white space or of a tar file's end. A read that asks for more than
// the snapshot has does not get the last 65 bytes, so that a bufio.Reader cannot hide unread state. So use io.ReadAll
// or io.ReadFull, and not a single Read.
func RequireRead(r io.Reader, restore func(io.Reader) error) error {
	return restoremethod.RequireRead(r, restore)
}
