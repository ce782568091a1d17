package starter

import (
	"context"

	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/server/instance"
)

// addActionsForGiven adds the settings and actions of a server whose identity is given. Such a server asks no peers:
// they check the member when it connects.
func (s *starter) addActionsForGiven(settings *startup.Settings, actions *startup.Actions) {
	settings.Mode = startup.ModeNew
	if s.Join != 0 {
		settings.Mode = startup.ModeExisting
	}
	settings.AutoReplace = false // a replacement needs the peers
	actions.Open = s.openGiven
}

func (s *starter) openGiven(ctx context.Context, step startup.Step) (err error) {
	s.running, err = instance.Open(ctx, s.params(step.Locked))
	return err
}
