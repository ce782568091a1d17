// Package detach turns the state of an old cluster into that of a new one, and verifies the written result. Every
// restore and recovery does so. It is separate from package restore because package backup must not link the disk
// store.
package detach

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/internal/store/revclock"
)

// Content describes a state.
type Content struct {
	Revision, Compacted, Keys int64
	Leases, Users             int
	RequiresLogin             bool
}

// Summary is a state without its keys and values.
type Summary struct {
	Content
	leases []kv.Lease
	auth   auth.Parts
}

// History says how the new cluster continues. With the zero value, clients of the old cluster can use the new one.
type History struct {
	// Raise is the least amount by which the revision grows. The new cluster usually adds far more when it starts.
	Raise int64
	// KeepLeases lets clients renew the old leases. If the state lacks the key of a lock, two of them may then hold it.
	KeepLeases bool
	// IsExactCopy keeps the revisions, their history and the leases.
	IsExactCopy bool
}

// ErrRaiseTooLarge is wrapped by the error for a History.Raise with which revisions would have over 14 digits.
var ErrRaiseTooLarge = errors.New("some clients round revisions of over 14 digits: use a lower bump, or none")

// Require makes a store wait for the start of a new history, unless it is an exact copy.
func (h History) Require(store *kv.Store) error {
	//mutant:true restore-continues-the-old-history
	if h.IsExactCopy {
		return nil
	}
	if revision, _ := store.Revision(); h.Raise > 0 && h.Raise > revclock.FloorMax-revision {
		return fmt.Errorf("cannot bump revision %d by %d: %w", revision, h.Raise, ErrRaiseTooLarge)
	}
	//mutant:replace !h.KeepLeases false restore-keeps-the-leases
	return store.RequireNewHistory(h.Raise, !h.KeepLeases)
}

// Store prepares the new history, and forgets the old members.
func Store(store *kv.Store, h History) (Summary, error) {
	if err := h.Require(store); err != nil {
		return Summary{}, err
	}
	store.Detach()
	return Summarize(store)
}

// Summarize describes a store.
func Summarize(store *kv.Store) (Summary, error) {
	r := store.Revisions()
	defer r.Close()
	s := Summary{leases: r.Leases(), auth: store.Auth().Parts()}
	all, err := store.Range(kv.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, CountOnly: true})
	s.Content = Content{
		Revision: r.Current, Compacted: r.Compacted, Keys: all.Count, Leases: len(s.leases), Users: len(s.auth.Users),
		RequiresLogin: s.auth.Enabled,
	}
	return s, err
}

// Compare returns an error if the store has another summary.
func (s Summary) Compare(store *kv.Store) error {
	switch got, err := Summarize(store); {
	case err != nil:
		return err
	case got.Content != s.Content:
		return fmt.Errorf("verification failed: wrote %+v instead of %+v; check the disk", got.Content, s.Content)
	case !slices.Equal(got.leases, s.leases):
		return errors.New("verification failed: the restored leases differ from the source; check the disk")
	case !reflect.DeepEqual(got.auth, s.auth):
		return errors.New("verification failed: the restored users differ from the source; check the disk")
	}
	return nil
}
