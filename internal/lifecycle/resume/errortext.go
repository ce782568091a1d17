package resume

// IsCatchingUp reports whether the Repair of a node's status is ErrCatchingUp. That exported field is a string.
func IsCatchingUp(repair string) bool { return repair == ErrCatchingUp.Error() }
