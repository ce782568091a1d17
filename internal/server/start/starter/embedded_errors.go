package starter

import (
	"fmt"
	"syscall"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

// sentinels are the library's errors for the conditions that a start can also find without it, such as from a peer.
var sentinels = map[condition.Kind]error{
	condition.Removed: balsa.ErrRemoved,
	condition.Fenced:  balsa.ErrFenced,
	condition.Lost:    balsa.ErrDataDirLost,
	condition.Corrupt: balsa.ErrCorrupt,
}

// explainToApplication adds the advice that the binary prints, and a sentinel in place of its exit code.
func explainToApplication(err error) error {
	switch kind := condition.Of(err); {
	case err == nil:
		return nil
	case oserr.Is(err, syscall.EADDRINUSE): // programs written for etcd look for the text of that error
		return fmt.Errorf("%w: stop the server that uses it, or choose another port", err)
	case kind == "":
		return condition.New(kind, platform.Remedy(err), nil, err)
	case sentinels[kind] != nil:
		return condition.New(kind, err, nil, sentinels[kind])
	}
	return err
}
