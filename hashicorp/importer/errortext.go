package importer

// isNotFound reports whether a StableStore lacks a key. Each store has its own error, so hashicorp/raft compares the
// text too.
func isNotFound(err error) bool { return err.Error() == "not found" }
