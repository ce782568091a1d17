package restore

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Content describes a state.
type Content struct {
	Revision, Compacted, Keys int64
	Leases, Users             int
	RequiresLogin             bool
}

// summary is a state without its keys and values.
type summary struct {
	Content
	leases []kv.Lease
	auth   auth.Parts
}

// summarize describes a store.
func summarize(store *kv.Store) (summary, error) {
	r := store.Revisions()
	defer r.Close()
	s := summary{leases: r.Leases(), auth: store.Auth().Parts()}
	all, err := store.Range(kv.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, CountOnly: true})
	s.Content = Content{
		Revision: r.Current, Compacted: r.Compacted, Keys: all.Count, Leases: len(s.leases), Users: len(s.auth.Users),
		RequiresLogin: s.auth.Enabled,
	}
	return s, err
}

// compare returns an error if the store has another summary.
func (s summary) compare(store *kv.Store) error {
	switch got, err := summarize(store); {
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
