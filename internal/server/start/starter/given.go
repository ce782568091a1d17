package starter

import (
	"context"
	"errors"

	"github.com/balsa-raft/balsa/internal/base/condition"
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
	settings.AutoReplace = s.AutoReplace && !s.OnDisk // the store may be anywhere, and would be ahead of an empty log
	actions.Replace = s.replaceGiven
	actions.Open = s.openGiven
}

func (s *starter) openGiven(ctx context.Context, step startup.Step) (err error) {
	s.running, err = instance.Open(ctx, s.params(step.Locked))
	return err
}

func (s *starter) replaceGiven(ctx context.Context, step startup.Step) error {
	params := s.params(step.Locked)
	if err := instance.Preflight(params); err != nil { // a start that is going to be rejected must change nothing
		return err
	}
	config, err := instance.NodeConfig(params)
	if err != nil {
		return err
	}
	cause := step.State.StartError()
	s.Logger.Error("the data directory is unusable; replacing it", "error", cause)
	s.waiter.Wait(condition.Replacing, waitsForReplacement)
	if err := library.Replace(ctx, config, step.Locked); err != nil {
		return errors.Join(cause, err)
	}
	return nil
}
