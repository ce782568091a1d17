package restore

import (
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/internal/store/revclock"
)

// Continuation says how the new cluster continues the old one's history. With the zero value, clients of the old
// cluster can use the new one.
type Continuation struct {
	// Raise is the least amount by which the revision grows. The new cluster usually adds far more when it starts.
	Raise int64
	// KeepLeases lets clients renew the old leases. If the state lacks the key of a lock, two of them may then hold it.
	KeepLeases bool
	// IsExactCopy keeps the revisions, their history and the leases.
	IsExactCopy bool
}

// ErrRaiseTooLarge is wrapped by the error for a Continuation.Raise with which revisions would have over 14 digits.
var ErrRaiseTooLarge = errors.New("some clients round revisions of over 14 digits: use a lower bump, or none")

// Require makes a store wait for the start of a new history, unless it is an exact copy.
func (c Continuation) Require(store *kv.Store) error {
	//mutant:true restore-continues-the-old-history
	if c.IsExactCopy {
		return nil
	}
	if revision, _ := store.Revision(); c.Raise > 0 && c.Raise > revclock.FloorMax-revision {
		return fmt.Errorf("cannot bump revision %d by %d: %w", revision, c.Raise, ErrRaiseTooLarge)
	}
	//mutant:replace !c.KeepLeases false restore-keeps-the-leases
	return store.RequireNewHistory(c.Raise, !c.KeepLeases)
}

// detach prepares the new history, and forgets the old members.
func detach(store *kv.Store, c Continuation) (summary, error) {
	if err := c.Require(store); err != nil {
		return summary{}, err
	}
	store.Detach()
	return summarize(store)
}
