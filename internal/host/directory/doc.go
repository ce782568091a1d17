// Package directory reads and writes the groups in a data directory without running them: their logs, snapshots,
// tombstones and initial members. It creates a directory with an initial state, and forces a new cluster in one.
// Package datadir has the metadata files.
package directory

import "github.com/balsa-raft/balsa/internal/base/errprefix"

// errorf replaces fmt.Errorf wherever an argument is an error, whose prefix would otherwise repeat.
func errorf(format string, args ...any) error { return errprefix.Errorf(format, args...) }
