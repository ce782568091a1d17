// Package detach turns the state of an old cluster into that of a new one, and verifies the written result. Every
// restore and recovery does so. It is separate from package restore because package backup must not link the disk
// store.
package detach

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/balsa-raft/balsa/auth"
	"github.com/balsa-raft/balsa/kv"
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

// Store adds raise to the revision and compacts the history, unless raise is zero, and forgets the old members.
func Store(store *kv.Store, raise int64) (Summary, error) {
	if raise != 0 {
		if err := store.Raise(raise); err != nil {
			return Summary{}, err
		}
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
