package admit

import (
	"context"

	"github.com/balsa-raft/balsa/internal/budget"
)

// streamWait is how long a stream waits for the memory of a response. Stalled clients are evicted well before that.
const streamWait = 5 * stalledAfter

// AwaitResponse calls charge, which waits for budget.Wait. If the client cannot simply repeat its call, as for a stream
// or an applied write, isPatient repeats that until streamWait has passed.
func AwaitResponse(ctx context.Context, isPatient bool, charge func() error) error {
	err := charge()
	for waited := budget.Wait; isPatient && waited < streamWait && budget.Temporary(err); waited += budget.Wait {
		if ctx.Err() != nil {
			return budget.ErrClosed
		}
		err = charge()
	}
	return err
}
