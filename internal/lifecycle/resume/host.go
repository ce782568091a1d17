package resume

import "errors"

// Options are what a server sets in its host's Config.
type Options struct {
	// Floor, unless nil, opens a directory that is marked as reverted.
	Floor *Floor
	// AwaitVoters makes the first election wait briefly for all voters.
	AwaitVoters bool
}

// ErrCatchingUp is the pending repair of a member that has resumed. Nothing is corrupt.
var ErrCatchingUp = errors.New("this member has resumed with a reverted data directory, and is fetching the newest log")
