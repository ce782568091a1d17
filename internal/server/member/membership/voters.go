package membership

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// A switchover changes all voters at once (ADR 43).

var (
	errSwitching = status.Error(codes.FailedPrecondition,
		"balsa: a change of the voters is in progress: try again in a few seconds")
	errSwitchCanceled = status.Error(codes.FailedPrecondition, "balsa: the change of the voters was canceled, by "+
		`another command or because a voter did not keep up: run "balsa doctor", and try again`)
)

// SetVoters serves a MemberUpdate that has etcdapi.MetadataVoters. It returns once one of those voters leads.
func (s *Manager) SetVoters(ctx context.Context, r *pb.MemberUpdateRequest, list string, survey Surveyor) error {
	voters, err := parseVoters(list)
	if err != nil {
		return err
	}
	if r.ID != 0 || len(r.PeerURLs) > 0 {
		return status.Error(codes.InvalidArgument, "balsa: update the voters and a member in separate calls")
	}
	before := s.Node.Status().Term
	if err := s.startSwitchover(ctx, voters, survey); err != nil {
		return err
	}
	if err := s.awaitVoters(ctx, voters); err != nil {
		return err
	}
	if term := s.Node.Status().Term; term != before {
		s.Requested.Add(term)
	}
	return nil
}

// parseVoters returns the IDs in ascending order, like Status.Members.
func parseVoters(list string) (voters []balsa.NodeID, _ error) {
	for text := range strings.SplitSeq(list, ",") {
		id, err := strconv.ParseUint(text, 16, 64)
		i, isDuplicate := slices.BinarySearch(voters, balsa.NodeID(id))
		if err != nil || isDuplicate {
			return nil, status.Errorf(codes.InvalidArgument,
				"balsa: %s has %.20q: it must list distinct member IDs in hexadecimal", etcdapi.MetadataVoters, text)
		}
		voters = slices.Insert(voters, i, balsa.NodeID(id))
	}
	return voters, nil
}

func (s *Manager) planSwitchover(
	ctx context.Context, now Roster, voters []balsa.NodeID, survey func() diagnosis.Survey,
) (none node.Change, _ error) {
	switch {
	case slices.ContainsFunc(voters, func(id balsa.NodeID) bool { return now.Find(uint64(id)) == nil }):
		return none, rpctypes.ErrGRPCMemberNotFound
	case slices.Equal(voters, now.status.VotersBefore):
		return switchTo(now.status, voters), nil // a cancellation must not depend on the checks
	case part.IsSwitching(now.status):
		return none, errSwitching
	case now.status.MembersPending != "":
		return none, rejectVoters(`another membership change is pending: see "balsa status", and let it complete, or ` +
			"remove the member that it waits for")
	case slices.Equal(voters, votersOf(now.status)):
		return none, nil
	}
	return switchTo(now.status, voters), checkVoters(survey(), voters, forced(ctx))
}

func rejectVoters(reason string) error {
	return status.Error(codes.FailedPrecondition, "balsa: the voters are unchanged: "+reason)
}

// switchTo returns the atomic change after which only voters vote. It never has Force, which could cost the quorum.
func switchTo(st node.Status, voters []balsa.NodeID) node.Change {
	change := node.Change{Base: st.MembersVersion, Begin: true, Ready: true}
	for _, m := range st.Members {
		votes := slices.Contains(voters, m.ID)
		if !m.Learner && !votes && !part.IsSwitching(st) { // a cancellation leaves a plain learner as it was
			m.Data = etcdapi.ReplicaLabel
		}
		m.Learner, m.Promoting, m.Leaving = !votes, false, false
		change.Members = append(change.Members, m)
	}
	return change
}

// votersOf returns the voters; in a joint configuration, the new ones.
func votersOf(st node.Status) (voters []balsa.NodeID) {
	for _, m := range st.Members {
		if !m.Learner {
			voters = append(voters, m.ID)
		}
	}
	return voters
}

// awaitVoters waits for the outcome of a switchover, which may be its cancellation.
func (s *Manager) awaitVoters(ctx context.Context, voters []balsa.NodeID) error {
	waiting, cancel := callctx.Deadline(ctx, s.Timeout+time.Duration(outcomeTicks)*s.switchTick())
	defer cancel()
	for s.Node.Err() == nil {
		_, err := s.Node.Read(waiting, balsa.Linearizable)
		switch st := s.Node.Status(); {
		case err != nil, part.IsSwitching(st):
		case !slices.Equal(voters, votersOf(st)):
			return errSwitchCanceled
		case slices.Contains(voters, st.Leader):
			return nil
		}
		if !wakeup.Sleep(waiting, s.switchTick()) {
			break
		}
	}
	if ended := etcdapi.ContextError(ctx); ended != nil {
		return ended
	}
	return rpctypes.ErrGRPCTimeout // any other error would claim that nothing has changed
}
