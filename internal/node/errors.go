package node

import "github.com/balsa-raft/balsa/internal/base/errprefix"

// errorf replaces fmt.Errorf wherever an argument is an error, whose prefix would otherwise repeat.
func errorf(format string, args ...any) error { return errprefix.Errorf(format, args...) }
