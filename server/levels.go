package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/auth"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// levels is a member's state for raising the feature level.
type levels struct {
	turn chan struct{} // a semaphore: one call at a time surveys the members and proposes, or changes capped

	// Only the call that has the turn uses these.
	refused   survey // the last survey, if it led to a rejection
	refusedAt time.Time
	cancelled bool // a downgrade was cancelled since the start: see adoptDowngrade

	capped atomic.Bool // a downgrade is enabled: see downgradeEnabled
}

const (
	// refusalAge is how long a survey that led to a rejection is reused. Clients retry at once, and the members would
	// be asked just as often.
	refusalAge = 500 * time.Millisecond
	// levelRetry is the pause between a member's attempts to raise the level.
	levelRetry = 2 * time.Second
)

func newLevels() *levels { return &levels{turn: make(chan struct{}, 1)} }

// takeTurn waits for the turn. The caller calls the function that it returns to give the turn back.
func (l *levels) takeTurn(ctx context.Context) (end func(), err error) {
	select {
	case l.turn <- struct{}{}:
		return func() { <-l.turn }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// raiseLevel records kv.LevelMax, unless the store has it. The error is that of mayPropose or of the proposal.
func (s *member) raiseLevel(ctx context.Context) error {
	// A Caller makes it a command of level 3, which 0.2.0 reads, too. It changes no revision, no user and no hash of
	// keys, and neither alarms nor authentication reject it.
	command := kv.Command{Publish: s.attributes(), Caller: &auth.Caller{}}
	proposed, err := s.mayPropose(ctx, command)
	if err != nil {
		return err
	}
	defer proposed()
	if s.store.Level() >= kv.LevelMax {
		return nil
	}
	waiting, cancel := s.deadline(ctx)
	defer cancel()
	if _, err := s.node.Propose(waiting, command); err != nil {
		return err
	}
	s.config.Logger.Info("recorded feature level", "feature-level", kv.LevelMax)
	return nil
}

// raiseLevelAtStart comes before a member publishes itself. A member that completes an upgrade thus raises the level
// before it is ready. In a new cluster it fails until the level is recorded or a member objects: any other Publish
// would make the cluster wait for all its members.
func (s *member) raiseLevelAtStart(ctx context.Context) error {
	if err := s.raiseLevel(ctx); s.clusterIsNew() && status.Code(err) != codes.FailedPrecondition {
		return err
	}
	return nil
}

// clusterIsNew reports whether no member has ever become ready. Members of every version publish themselves before
// that, and a restore drops what they have published. It needs a linearizable read first: a member that joins starts
// with an empty store, too.
func (s *member) clusterIsNew() bool {
	return !slices.ContainsFunc(s.store.Members(), raftnode.HasPublished)
}

// keepRaisingLevel tries to raise the level until it is recorded. Every member does so, because the leader may run a
// version that does not.
func (s *member) keepRaisingLevel(ctx context.Context, ready <-chan struct{}) {
	select {
	case <-ready:
	case <-ctx.Done():
		return
	}
	for logged := ""; s.store.Level() < kv.LevelMax; {
		select {
		case <-time.After(levelRetry):
		case <-ctx.Done():
			return
		case <-s.node.Done():
			return
		}
		if why := status.Convert(s.raiseLevel(ctx)); why.Code() == codes.FailedPrecondition && why.Message() != logged {
			logged = why.Message()
			s.config.Logger.Info("feature level not raised", "feature-level", s.store.Level(), "reason", logged)
		}
	}
	if err := removeDowngradeFile(s.config.Dir); err != nil {
		s.config.Logger.Warn("failed to remove obsolete downgrade file", "error", err)
	}
}

func nothingToDo() {}

// mayPropose returns an error, which tells the client what has to be done, unless the members can read the command. If
// there is no error, the caller calls proposed when the proposal has ended. Commands up to the recorded level cost
// nothing here.
func (s *member) mayPropose(ctx context.Context, command kv.Command) (proposed func(), err error) {
	level := command.Level()
	if level == 1 || level <= s.store.Level() {
		return nothingToDo, nil
	}
	waiting, cancel := s.deadline(ctx)
	defer cancel()
	endTurn, err := s.levels.takeTurn(waiting)
	if err != nil {
		return nil, etcdapi.ReadError(ctx, err)
	}
	// Another member may have raised the level during the survey.
	if err := s.mayUse(ctx, waiting, command); err != nil && level > s.store.Level() {
		endTurn()
		return nil, err
	}
	return endTurn, nil
}

// mayUse is mayPropose for the call that has the turn.
func (s *member) mayUse(ctx, waiting context.Context, command kv.Command) error {
	// Read the newest members and the newest store: another member may have let such a command pass.
	if _, err := s.node.Read(waiting, balsa.Linearizable); err != nil {
		return etcdapi.ReadError(ctx, err)
	}
	level, l := command.Level(), s.levels
	switch {
	case level <= s.store.Level():
		return nil
	case command.LeaseRevoke != nil:
		// There has never been a lease. This would be the log's first command about leases.
		return etcdapi.StoreError(kv.ErrLeaseNotFound)
	case s.downgradeEnabled():
		return errDowngradeEnabled
	}
	// An old survey can reject a command but never admit one. The error is made for each command, because it names
	// that command's level.
	if time.Since(l.refusedAt) < refusalAge {
		if err := s.judge(l.refused, level); err != nil {
			return err
		}
	}
	members := s.survey(waiting)
	for waiting.Err() == nil && !members.covers(s.node.Status().Members) {
		members = s.survey(waiting) // a member that did not count may have started, and been promoted
	}
	if slices.ContainsFunc(members, support.downgrades) {
		s.adoptDowngrade()
	}
	err := s.judge(members, level)
	if err != nil && waiting.Err() == nil { // a caller's short deadline says nothing about the members
		l.refused, l.refusedAt = members, time.Now()
	}
	return err
}

// survey is what all members support at one time.
type survey []support

// covers reports whether the members are still those that were surveyed.
func (s survey) covers(members []balsa.Member) bool {
	return slices.EqualFunc(s, members, func(asked support, m balsa.Member) bool { return asked.Member == m })
}

// support is a member's response to a survey.
type support struct {
	balsa.Member
	level int   // the highest that it supports
	err   error // why it has not said
}

// downgrades reports whether the member has a downgrade enabled. 0.1.0, which also has level 1, does not respond.
func (m support) downgrades() bool { return m.err == nil && m.level == 1 }

// survey asks all other members for their levels.
func (s *member) survey(ctx context.Context) survey {
	ctx, cancel := context.WithTimeout(ctx, raftnode.LevelTimeout)
	defer cancel()
	st := s.node.Status()
	members := make(survey, len(st.Members))
	var asked sync.WaitGroup
	for i, m := range st.Members {
		members[i] = support{Member: m, level: kv.LevelMax}
		if m.ID != st.ID {
			asked.Go(func() { members[i].level, members[i].err = raftnode.LevelOf(ctx, s.node, m.ID) })
		}
	}
	asked.Wait()
	return members
}

// judge returns nil if a survey admits the level. Otherwise the error says what has to be done.
func (s *member) judge(members survey, level int) error {
	var todo []string
	voters, confirmed := 0, 0
	for _, m := range members {
		switch {
		case m.downgrades():
			return errDowngradeEnabled
		case m.err == nil && m.level < level, errors.Is(m.err, balsa.ErrNoConversation):
			todo = append(todo, "upgrade member "+m.ID.Hex())
		case m.err != nil && !s.clusterIsNew() && s.hasStarted(m.Member):
			todo = append(todo, fmt.Sprintf("start member %x, which does not answer (%v)", m.ID, m.err))
		}
		if !m.Learner && !m.Promoting {
			if voters++; m.err == nil {
				confirmed++
			}
		}
	}
	if len(todo) > 0 {
		return status.Errorf(codes.FailedPrecondition,
			"balsa: there are no %s before every member understands them: %s",
			Brings(level), s.named(strings.Join(todo, "; ")))
	}
	// Members that do not respond may run 0.1.0. If they were half of the voters, the command would stop the cluster.
	if confirmed <= voters/2 {
		return status.Errorf(codes.Unavailable, "balsa: only %d of %d voters have confirmed that they support %s: "+
			"try again", confirmed, voters, Brings(level))
	}
	return nil
}

// hasStarted is false for a member that was added and has most likely never run.
func (s *member) hasStarted(m balsa.Member) bool {
	return m.Incarnation != 0 || raftnode.IsPublished(s.store.Members(), m.ID)
}

// levelsService tells other members the highest level that this member understands. They can also cap it: see
// downgrade.go.
func levelsService(m *member) *grpc.ServiceDesc {
	const name = "balsa.Levels"
	return &grpc.ServiceDesc{ServiceName: name, Methods: []grpc.MethodDesc{
		etcdapi.UnaryMethod(name, "Understood", func(context.Context, *emptypb.Empty) (*wrapperspb.UInt32Value, error) {
			if m.downgradeEnabled() {
				return wrapperspb.UInt32(1), nil
			}
			return wrapperspb.UInt32(kv.LevelMax), nil
		}),
		etcdapi.UnaryMethod(name, "Cap", func(ctx context.Context, capped *wrapperspb.BoolValue) (*emptypb.Empty,
			error) {
			return &emptypb.Empty{}, m.setDowngrade(ctx, capped.Value)
		}),
	}}
}
