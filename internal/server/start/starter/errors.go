package starter

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// explained marks an error whose text already says what to do. explain adds nothing to it.
type explained struct{ error }

func (e explained) Unwrap() error { return e.error }

func invalid(format string, args ...any) error { return explained{condition.Invalidf(format, args...)} }

// explain adds the commands to run to an error. others are client URLs of other members, if known.
func (s *starter) explain(err error, others []string) error {
	kind := condition.Of(err)
	isRetried := kind == condition.DiskFull || kind == condition.Restarting
	if kind == "" || isRetried || errors.As(err, new(explained)) {
		return err
	}
	return explained{condition.ForServer(err, s.describe(others))}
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
