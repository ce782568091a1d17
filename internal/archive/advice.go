package archive

import (
	"errors"

	"github.com/balsa-raft/balsa/internal/base/remedy"
)

var (
	// ErrRetrieve ends a store's error about an object in cold storage.
	ErrRetrieve     = remedy.Do(remedy.RetrieveObject, "must be retrieved before it can be read").Err()
	errUnsetHistory = remedy.Do(remedy.UnsetHistory, "remove that setting").Err()
)

// ErrExplained matches a store's error that has its own advice. Advice about files would be wrong for it.
var ErrExplained = errors.New("the store has explained the error")

// Advice says which steps the Error of a Status asks for.
type Advice struct {
	UnsetHistory bool `json:"unsetHistory,omitzero"`
	Retrieve     bool `json:"retrieve,omitzero"`
	// Vanished is not in Remedy, because its step needs the flags of the doctor.
	Vanished bool `json:"vanished,omitzero"`
}

func adviceIn(err error) Advice {
	return Advice{
		UnsetHistory: errors.Is(err, errUnsetHistory), Retrieve: errors.Is(err, ErrRetrieve),
		Vanished: errors.Is(err, errVanished),
	}
}

// Remedy returns the steps.
func (a Advice) Remedy() (steps remedy.Remedy) {
	if a.UnsetHistory {
		steps = remedy.Join(steps, remedy.Of(errUnsetHistory))
	}
	if a.Retrieve {
		steps = remedy.Join(steps, remedy.Of(ErrRetrieve))
	}
	return steps
}
