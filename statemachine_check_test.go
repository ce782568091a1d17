package balsa

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/vfs/memfs"
)

// Each of these types has one method, so that the cases can combine them.
type (
	rightApplied    struct{}
	lateWithResult  struct{}
	plainApplied    struct{}
	shortApplied    struct{}
	countApplied    struct{}
	rightSync       struct{}
	otherSync       struct{}
	contextSync     struct{}
	pointerSync     struct{}
	rightKeepsAlone struct{}
	shortKeepsAlone struct{}
	plainRestoreAt  struct{}
	timeRestoreAt   struct{}
	rightVersion    struct{}
	rightVersionOf  struct{}
	keyVersionOf    struct{}
	oneCodec        struct{}
	codecNames      struct{}
	rightLoadResult struct{}
	keyLoadResult   struct{}
)

func (rightApplied) Applied() (Index, Term, error)               { return 0, 0, nil }
func (plainApplied) Applied() (uint64, uint64, error)            { return 0, 0, nil }
func (shortApplied) Applied() (Index, Term)                      { return 0, 0 }
func (countApplied) Applied() int                                { return 0 }
func (rightSync) Sync() error                                    { return nil }
func (otherSync) Sync() error                                    { return nil }
func (contextSync) Sync(context.Context) error                   { return nil }
func (*pointerSync) Sync() error                                 { return nil }
func (rightKeepsAlone) KeepsAlone() (int64, bool)                { return 0, true }
func (shortKeepsAlone) KeepsAlone() bool                         { return true }
func (plainRestoreAt) RestoreAt(io.Reader, uint64, uint64) error { return nil }
func (timeRestoreAt) RestoreAt(time.Time) error                  { return nil }
func (rightVersion) CommandVersion() int                         { return 1 }
func (rightVersionOf) VersionOf(int) int                         { return 1 }
func (keyVersionOf) VersionOf(key string) int                    { return 1 }
func (oneCodec) Codecs() Codec[int]                              { return nil }
func (codecNames) Codecs() []string                              { return nil }
func (lateWithResult) AppliesAfterOpen() bool                    { return true }
func (rightLoadResult) LoadResult(Index) ([]byte, error)         { return nil, nil }
func (keyLoadResult) LoadResult(id string) ([]byte, error)       { return nil, nil }

var _, _ = otherSync.Sync, (*pointerSync).Sync // only reflection finds them, so staticcheck would report them

// minimal has only the required methods.
type minimal struct{}

func (*minimal) Apply(iter.Seq[Entry[int, string]]) error { return nil }
func (*minimal) Snapshot() (func(io.Writer) error, error) { return nil, nil }
func (*minimal) Restore(io.Reader) error                  { return nil }

type (
	inMemory = *minimal

	withDisk struct {
		inMemory
		rightApplied
		rightSync
	}
	withPointerSync struct {
		inMemory
		rightApplied
		pointerSync
	}
	withVersions struct {
		inMemory
		rightVersion
		rightVersionOf
	}
	forwarder struct{ StateMachine[int, string] }
)

// machineCases has state machines, and a part of the error that rejects them, or "".
var machineCases = []struct {
	user StateMachine[int, string]
	want string
}{
	{withDisk{}, ""},
	{&withPointerSync{}, ""},
	{withVersions{}, ""},
	{forwarder{&minimal{}}, ""},
	{forwarder{}, ""},
	{struct {
		withDisk
		rightKeepsAlone
	}{}, ""},
	{struct {
		inMemory
		countApplied
		timeRestoreAt
		keyVersionOf
		codecNames
		keyLoadResult
	}{}, ""},
	{struct {
		inMemory
		contextSync
	}{}, ""},

	{struct {
		inMemory
		rightApplied
		contextSync
	}{}, "OnDiskStateMachine: it has Sync(context.Context) error instead of Sync() error"},
	{struct {
		inMemory
		countApplied
		contextSync
	}{}, "it has Applied() int instead of Applied() (balsa.Index, balsa.Term, error), and it has Sync("},
	{struct {
		inMemory
		rightApplied
	}{}, "it lacks Sync() error"},
	{struct {
		inMemory
		plainApplied
	}{}, "Applied() (uint64, uint64, error) instead of"},
	{struct {
		inMemory
		shortApplied
	}{}, "instead of Applied() (balsa.Index, balsa.Term, error)"},
	{struct {
		inMemory
		rightSync
	}{}, "it lacks Applied() (balsa.Index, balsa.Term, error)"},
	{withPointerSync{}, "Sync() error has a pointer receiver"},
	{struct {
		inMemory
		rightApplied
		rightSync
		otherSync
	}{}, "Sync() error is not promoted from rightSync"},
	{forwarder{withDisk{}}, "OnDiskStateMachine, but hides that"},
	{&forwarder{withVersions{}}, "VersionedStateMachine[int], but hides that"},
	{struct {
		withDisk
		shortKeepsAlone
	}{}, "instead of KeepsAlone() (stateBytes int64, yes bool)"},
	{struct {
		inMemory
		rightKeepsAlone
	}{}, "OnDemandSnapshotter: it lacks Applied"},
	{struct {
		withDisk
		rightLoadResult
	}{}, "it lacks DeleteResults(through balsa.Index) error"},
	{struct {
		withDisk
		plainRestoreAt
	}{}, "instead of RestoreAt(io.Reader, balsa.Index, balsa.Term) error"},
	{struct {
		inMemory
		rightVersion
	}{}, "it lacks VersionOf(int) int"},
	{struct {
		inMemory
		rightVersionOf
	}{}, "it lacks CommandVersion() int"},
	{struct {
		inMemory
		lateWithResult
	}{}, "instead of AppliesAfterOpen()"},
	{struct {
		inMemory
		oneCodec
	}{}, "instead of Codecs() (balsa.Codec[int], balsa.Codec[string])"},
}

// TestNearMisses: Open rejects a part of an optional interface before it creates a file, and accepts common names.
func TestNearMisses(t *testing.T) {
	for _, test := range machineCases {
		if test.want == "" {
			if err := CheckStateMachine(test.user); err != nil {
				t.Error(err)
			}
			continue
		}
		config := Config{Dir: "data", FS: memfs.New(), ID: 1, Members: []Member{{ID: 1, Address: "127.0.0.1:0"}}}
		_, err := Open(t.Context(), config, test.user)
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Fatalf("%T: got %v, want %q", test.user, err, test.want)
		}
		if names, err := config.FS.List("data"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%T: the directory has %q, %v", test.user, names, err)
		}
	}
}

// TestOptionalInterfacesAreComplete: the table has every method of its interfaces.
func TestOptionalInterfacesAreComplete(t *testing.T) {
	for _, i := range optionalInterfaces[int, string]() {
		methods := slices.Concat(i.Methods, i.Inherited)
		if len(methods) != i.Type.NumMethod() {
			t.Errorf("%s has %d methods, and its row %d", i.Name, i.Type.NumMethod(), len(methods))
		}
		for _, m := range methods {
			if found, ok := m.Find(i.Type); !ok || !strings.HasPrefix(m.Signature, found.Name+"(") {
				t.Errorf("%s has no %s", i.Name, m.Signature)
			}
		}
	}
}
