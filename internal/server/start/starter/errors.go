package starter

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// Reason classifies an Error.
type Reason int

const (
	Invalid Reason = iota + 1
	Unreachable
	Removed
	FolderLost
	Diverged
)

// reasons maps exit codes to Reasons. A fenced member also exits with 20, but is reported by balsa.ErrFenced.
var reasons = map[int]Reason{3: Invalid, 2: Unreachable, 20: Removed, 21: FolderLost}

// Error says why a server did not start, or has stopped, and what an operator can do about it.
type Error struct {
	Reason Reason
	cause  error
}

func (e *Error) Error() string { return e.Unwrap().Error() }

// Unwrap returns the error that this one explains.
func (e *Error) Unwrap() error { return cmp.Or(e.cause, errors.New("")) }

func invalid(format string, args ...any) error {
	return ExplainInvalid(condition.Invalidf(format, args...))
}

// ExplainInvalid makes an *Error of package settings' error about the cluster. It returns any other error as it is.
func ExplainInvalid(err error) error {
	if condition.Of(err) != condition.Invalid {
		return err
	}
	return &Error{Invalid, err}
}

// explain gives an error its Reason, and the commands to run. others are client URLs of other members, if known.
func (s *starter) explain(err error, others []string) error {
	kind := condition.Of(err)
	isRetried := kind == condition.DiskFull || kind == condition.Restarting
	if kind == "" || isRetried || errors.As(err, new(*Error)) {
		return err
	}
	switch err, reason := condition.ForServer(err, s.describe(others)), reasons[kind.ExitCode()]; {
	case kind == condition.Diverged:
		return &Error{Diverged, err}
	case reason == 0 || errors.Is(err, balsa.ErrFenced):
		return err
	default:
		return &Error{reason, err}
	}
}

// describe returns the values for the commands in a remedy.
func (s *starter) describe(others []string) condition.Member {
	endpoints := cmp.Or(strings.Join(others, ","), strings.Join(s.JoinEndpoints, ","))
	return condition.Member{Dir: s.Dir, PeerURL: s.firstURL(), Endpoints: endpoints, Down: s.last.removable}
}

// removed is the error of a server that is no longer a member.
func (s *starter) removed() error {
	return condition.New(condition.Removed, fmt.Errorf("this server, %s (%x), was removed from the cluster, and its "+
		"data directory can no longer be used", s.Name, s.ID), nil)
}

func useJoin() error { return remedy.Do(remedy.UseJoin, "use --join").Err() }

func (s *starter) salvageSuccessor() error {
	return remedy.Args{Dir: s.Dir}.Do(remedy.SalvageSuccessor,
		`Keep {dir}, which may have the only copy of later writes: "{command}" saves them for a restore`).Err()
}
