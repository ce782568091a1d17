package archive

import (
	"errors"
	"strings"

	"github.com/balsa-raft/balsa/internal/remedy"
)

// These end errors that reach the doctor only as text, in the exported field balsa.ArchiveStatus.Error.
var (
	// ErrRetrieve ends a store's error about an object in cold storage.
	ErrRetrieve     = remedy.Do(remedy.RetrieveObject, "must be retrieved before it can be read").Err()
	errUnsetHistory = remedy.Do(remedy.UnsetHistory, "remove that setting").Err()
)

// ErrExplained matches a store's error that has its own advice. Advice about files would be wrong for it.
var ErrExplained = errors.New("the store has explained the error")

// RemedyIn returns the steps in the Error of a Status.
func RemedyIn(text string) (steps remedy.Remedy) {
	for _, err := range []error{errUnsetHistory, ErrRetrieve} {
		if strings.Contains(text, err.Error()) {
			steps = remedy.Join(steps, remedy.Of(err))
		}
	}
	return steps
}

func isCold(err error) bool { return strings.Contains(err.Error(), ErrRetrieve.Error()) }
