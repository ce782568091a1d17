package bootstrap

import (
	"errors"

	"github.com/balsa-raft/balsa"
)

// adviseDiverged adds the operator's next steps to a balsa.ErrDiverged, and returns other errors as they are.
func (s *starter) adviseDiverged(err error, others []string) error {
	if !errors.Is(err, balsa.ErrDiverged) {
		return err
	}
	return failure(Diverged, "%v:\n  balsa members replace %x %s --endpoints %s\nthen move %s aside, and start this "+
		"server with the command that is printed. Test this host's memory and disk first: see "+
		"docs/operate/divergence.md", err, s.Server.ID, s.firstURL(), s.endpoints(others), s.Server.Dir)
}
