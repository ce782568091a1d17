package lease

import "errors"

// These are the errors of renewals. Nothing was renewed.
var (
	// ErrNotKeeper: this member is not the primary lessor. Ask the leader.
	ErrNotKeeper = errors.New("lease: this member is not the primary lessor")
	// ErrNotYet: it will soon be known whether the lease can be renewed. This member is about to become the
	// primary, or the lease is about to end. Ask again soon.
	ErrNotYet = errors.New("lease: it is not known yet whether the lease has expired")
	// ErrOverloaded: too many renewals wait. Ask again later.
	ErrOverloaded = errors.New("lease: too many pending renewals")
)
