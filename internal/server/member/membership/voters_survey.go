package membership

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/node"
)

// changeReserve is the part of a client's deadline that no survey uses, so that the change or the rejection is in time.
const changeReserve = 3 * time.Second

// Surveyor queries all members, without a cache. timeout is how long each may take to respond.
type Surveyor func(_ context.Context, timeout time.Duration) diagnosis.Survey

// lateError rejects a switchover, because members that are connected have not responded to a survey in time.
type lateError struct{ error }

func (e lateError) Unwrap() error { return e.error }

// startSwitchover repeats its survey with more patience while members are late, and the client's deadline allows.
func (s *Manager) startSwitchover(ctx context.Context, voters []balsa.NodeID, survey Surveyor) error {
	end := time.Now().Add(s.Timeout)
	if deadline, ok := ctx.Deadline(); ok {
		end = deadline.Add(-changeReserve)
	}
	current := func() diagnosis.Survey { return survey(ctx, diagnosis.ReportTimeout) }
	for timeout := diagnosis.ReportTimeout; ; {
		err := s.startChange(ctx, func(now Roster, _ bool) (node.Change, error) {
			return s.planSwitchover(ctx, now, voters, current)
		})
		late, isLate := errors.AsType[lateError](err)
		if !isLate {
			return err
		}
		timeout = min(2*timeout, time.Until(end))
		if timeout < diagnosis.ReportTimeout {
			return late.error
		}
		// It runs outside startChange, whose own timeout it would use up.
		patient := survey(ctx, timeout)
		current = func() diagnosis.Survey { return patient }
	}
}

func checkVoters(survey diagnosis.Survey, voters []balsa.NodeID, isForced bool) error {
	var ids []diagnosis.ID
	for _, id := range voters {
		ids = append(ids, diagnosis.ID(id))
	}
	if late := diagnosis.LateMembers(survey, ids); late != "" {
		return lateError{rejectVoters(late + " did not respond in time, although connected. Check the load of the " +
			"hosts, and try again, or with a longer --command-timeout")}
	}
	switch unready, risks := diagnosis.CheckVoters(survey, ids); {
	case len(unready) > 0:
		return rejectVoters(strings.Join(unready, "; ") + `. Run "balsa doctor", and try again once that is resolved`)
	case len(risks) > 0 && !isForced:
		return rejectVoters(strings.Join(risks, "; ") + ". Try again once that is resolved, or accept it with --force")
	}
	return nil
}
