package lease

import "errors"

// These are the errors of renewals. After each of them, the lease was not renewed.
var (
	// ErrNotKeeper: this member is not the primary lessor. Ask the leader.
	ErrNotKeeper = errors.New("lease: this member is not the primary lessor")
	// ErrNotYet: it is not known yet whether the lease can be renewed. This member is about to become the primary, or
	// the lease is being revoked. Retry shortly.
	ErrNotYet = errors.New("lease: it is not known yet whether the lease has expired")
	// ErrOverloaded: too many renewals are pending. Retry later.
	ErrOverloaded = errors.New("lease: too many pending renewals")
)
