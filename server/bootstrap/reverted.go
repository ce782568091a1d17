package bootstrap

import (
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/lifecycle/stamp"
)

// explainRevert gives the error about a reverted data directory its Reason and the commands to run. It returns any
// other error unchanged.
func (s *starter) explainRevert(err error) error {
	var reverted *stamp.RevertedError
	if !errors.As(err, &reverted) {
		return err
	}
	lost := s.lostFolder(s.Server.ID)
	lost.text = fmt.Sprintf("%s.\nIf you have the current directory, put it back. Otherwise start this server with "+
		"--auto-replace, or replace the member:\n  balsa members replace %x %s --endpoints %s\nthen move %s aside, "+
		"and start this server with --initial-cluster-state existing, or with --join in place of --initial-cluster."+
		"\nIf the other members have no quorum, keep all directories and run \"balsa recover plan\"",
		reverted.Cause(), s.Server.ID, s.firstURL(), s.endpoints(nil), s.Server.Dir)
	return lost
}
