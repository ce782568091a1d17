package resume

// Options are what a server sets in its host's Config.
type Options struct {
	// Floor, unless nil, opens a directory that is marked as reverted.
	Floor *Floor
	// AwaitVoters makes the first election wait briefly for all voters.
	AwaitVoters bool
}
