package levels

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// A member stops at a command that it cannot read. So a command enters the log only if the members support its feature
// level (kv.Command.Level). The store records the highest level that it has applied. Up to that level no member is
// asked, and a quorum is enough.
//
// Members raise the level themselves, so that no client has to wait for a member that is down:
//
//   - A new or restored cluster records it with the first command that a member publishes. A quorum must confirm the
//     level, and no member may object. Members that do not respond are not waited for.
//   - Any other cluster records it once all members that have ever started confirm it in one survey. An earlier
//     response does not count: a member that is down may be on its way back to the previous release.
//
// So a cluster can roll back to the previous release until its last member is upgraded.

// LevelUsual is the level that members raise a cluster to. Only a new history records a higher one, which
// every release that can share a cluster with this one supports.
const LevelUsual = 3

const (
	// rejectionAge is how long a survey that led to a rejection is reused. Clients retry at once, and the members would
	// be asked just as often.
	rejectionAge = 500 * time.Millisecond
	// levelRetry is the pause between a member's attempts to raise the level.
	levelRetry = 2 * time.Second
)

// acquire acquires the semaphore, and returns the function that releases it.
func (s *Gate) acquire(ctx context.Context) (release func(), err error) {
	select {
	case s.semaphore <- struct{}{}:
		return func() { <-s.semaphore }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Raise records LevelUsual, unless the store has it. The error is that of Check or of the proposal.
func (s *Gate) Raise(ctx context.Context) error {
	// A Caller makes it a command of level 3. It changes no revision, no user and no hash of keys, and neither alarms
	// nor authentication reject it.
	command := kv.Command{Publish: new(s.Self()), Caller: &auth.Caller{}}
	proposed, err := s.Check(ctx, command)
	if err != nil {
		return err
	}
	defer proposed()
	if s.Store.Level() >= LevelUsual {
		return nil
	}
	waiting, cancel := callctx.Deadline(ctx, s.Timeout)
	defer cancel()
	if _, err := s.Node.Propose(waiting, command); err != nil {
		return err
	}
	s.Logger.Info("recorded feature level", "feature-level", LevelUsual)
	return nil
}

// RaiseAtStart runs before a member publishes itself. A member that completes an upgrade thus raises the level
// before it is ready. In a new cluster it fails until the level is recorded or a member objects: any other Publish
// would make the cluster wait for all its members.
func (s *Gate) RaiseAtStart(ctx context.Context) error {
	if err := s.Raise(ctx); s.clusterIsNew() && status.Code(err) != codes.FailedPrecondition {
		return err
	}
	return nil
}

// clusterIsNew reports whether no member has ever become ready. Members of every version publish themselves before
// that, and a restore drops what they have published. It needs a linearizable read first: a member that joins starts
// with an empty store, too.
func (s *Gate) clusterIsNew() bool {
	return !slices.ContainsFunc(s.Store.Members(), part.HasPublished)
}

// Run tries to raise the level until it is recorded. Every member does so, because the leader may run a
// version that does not.
func (s *Gate) Run(ctx context.Context, ready <-chan struct{}) {
	select {
	case <-ready:
	case <-ctx.Done():
		return
	}
	for logged := ""; s.Store.Level() < LevelUsual; {
		select {
		case <-time.After(levelRetry):
		case <-ctx.Done():
			return
		case <-s.Node.Done():
			return
		}
		if why := status.Convert(s.Raise(ctx)); why.Code() == codes.FailedPrecondition && why.Message() != logged {
			logged = why.Message()
			s.Logger.Info("feature level not raised", "feature-level", s.Store.Level(), "reason", logged)
		}
	}
}

func noop() {}

// Check returns an error that says what to do, unless the members can read the command. On success the caller
// calls proposed when the proposal has ended. Commands up to the recorded level cost nothing here.
func (s *Gate) Check(ctx context.Context, command kv.Command) (proposed func(), err error) {
	level := command.Level()
	if level == 1 || level <= s.Store.Level() {
		return noop, nil
	}
	waiting, cancel := callctx.Deadline(ctx, s.Timeout)
	defer cancel()
	release, err := s.acquire(waiting)
	if err != nil {
		return nil, etcdapi.ReadError(ctx, err)
	}
	// Another member may have raised the level during the survey.
	if err := s.checkLocked(ctx, waiting, command); err != nil && level > s.Store.Level() {
		release()
		return nil, err
	}
	return release, nil
}

// checkLocked is Check with the semaphore held.
func (s *Gate) checkLocked(ctx, waiting context.Context, command kv.Command) error {
	// Read the latest membership and store: another member may already have admitted such a command.
	if _, err := s.Node.Read(waiting, balsa.Linearizable); err != nil {
		return etcdapi.ReadError(ctx, err)
	}
	level := command.Level()
	switch {
	case level <= s.Store.Level():
		return nil
	case command.LeaseRevoke != nil:
		// There has never been a lease. This would be the log's first command about leases.
		return etcdapi.StoreError(kv.ErrLeaseNotFound)
	}
	// An old survey can reject a command but never admit one. The error is made for each command, because it names
	// that command's level.
	if time.Since(s.rejectedAt) < rejectionAge {
		if err := s.checkSurvey(s.rejected, level); err != nil {
			return err
		}
	}
	members := s.survey(waiting)
	for waiting.Err() == nil && !members.covers(s.Node.Status().Members) {
		members = s.survey(waiting) // a member that did not count may have started, and been promoted
	}
	err := s.checkSurvey(members, level)
	if err != nil && waiting.Err() == nil { // a caller's short deadline says nothing about the members
		s.rejected, s.rejectedAt = members, time.Now()
	}
	return err
}

// survey is the feature level of each member at one time.
type survey []support

// covers reports whether the members are still those that were surveyed.
func (s survey) covers(members []node.Member) bool {
	return slices.EqualFunc(s, members, func(asked support, m node.Member) bool { return asked.Member == m })
}

// support is a member's response to a survey.
type support struct {
	node.Member
	level int   // the highest level that it supports
	err   error // why it did not respond
}

// survey asks all other members for their levels.
func (s *Gate) survey(ctx context.Context) survey {
	st := s.Node.Status()
	members := make(survey, len(st.Members))
	var asked sync.WaitGroup
	for i, m := range st.Members {
		members[i] = support{Member: m, level: kv.LevelMax}
		if m.ID != st.ID {
			asked.Go(func() { members[i].level, members[i].err = part.LevelOf(ctx, s.Node, m.ID) })
		}
	}
	asked.Wait()
	return members
}

// checkSurvey returns nil if a survey admits the level. Otherwise the error says what to do.
func (s *Gate) checkSurvey(members survey, level int) error {
	var todo []string
	voters, confirmed := 0, 0
	for _, m := range members {
		switch {
		case m.err == nil && m.level < level:
			todo = append(todo, "upgrade member "+m.ID.Hex())
		case m.err != nil && !s.clusterIsNew() && s.hasStarted(m.Member):
			todo = append(todo, fmt.Sprintf("start member %x, which does not respond (%v)", m.ID, m.err))
		}
		if !m.Learner && !m.Promoting {
			if voters++; m.err == nil {
				confirmed++
			}
		}
	}
	if len(todo) > 0 {
		return status.Errorf(codes.FailedPrecondition,
			"balsa: %s are unavailable until every member supports them: %s",
			etcdapi.Brings(level), etcdapi.WithMemberNames(s.Store, strings.Join(todo, "; ")))
	}
	// Members that do not respond may lack the level. If they were half of the voters, the command would stop the
	// cluster.
	if confirmed <= voters/2 {
		return status.Errorf(codes.Unavailable, "balsa: only %d of %d voters have confirmed that they support %s: "+
			"try again", confirmed, voters, etcdapi.Brings(level))
	}
	return nil
}

// hasStarted is false for a member that was added and has most likely never run.
func (s *Gate) hasStarted(m node.Member) bool {
	return m.Incarnation != 0 || part.IsPublished(s.Store.Members(), m.ID)
}

// PeerService reports to other members the highest feature level that this member supports.
func (s *Gate) PeerService() *grpc.ServiceDesc {
	const name = "balsa.Levels"
	return &grpc.ServiceDesc{ServiceName: name, Methods: []grpc.MethodDesc{
		etcdapi.UnaryMethod(name, "Understood", func(context.Context, *emptypb.Empty) (*wrapperspb.UInt32Value, error) {
			return wrapperspb.UInt32(kv.LevelMax), nil
		}),
	}}
}

// SetHeader adds the supported and the required feature level to the response header.
func (s *Gate) SetHeader(ctx context.Context) {
	grpc.SetHeader(ctx, metadata.Pairs(
		etcdapi.MetadataLevel, strconv.Itoa(kv.LevelMax), etcdapi.MetadataLevelInUse, strconv.Itoa(s.Store.Level()),
	))
}
