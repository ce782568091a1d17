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
	"github.com/balsa-raft/balsa/kv"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// A member that cannot read a command of the log stops. So a command of a new kind enters the log only when every
// member can read its level (kv.Command.Level). Before that, and as long as no client uses anything new, each
// member may run 0.1.0 or go back to it.
//
// Members are asked when there is such a command to propose, and not earlier: an earlier answer says nothing about
// the process that runs now. Once the store has had a command of the level, no member of a lower level can be
// there, and no member is asked again. So a cluster with a member down goes on.

// Brings says in the plural what clients can use once every member understands a level. It is empty for a level
// that this version does not know.
func Brings(level int) string {
	return map[int]string{2: "leases and alarms", 3: "users and roles"}[level]
}

// levels is what a member remembers of asking the others for their levels.
type levels struct {
	turn chan struct{} // holds a token while one call asks; the others wait for what it finds

	// Only the call that has the turn uses these.
	refusal   error // the result of the last time; nil if all members understood
	refusedAt time.Time

	// capped: a downgrade is enabled. This member says that it understands level 1 only.
	capped atomic.Bool
}

const (
	// refusalAge is how long a refusal counts for later calls. Clients try again at once, and the members would be
	// asked just as often.
	refusalAge = 500 * time.Millisecond
	// levelTimeout is how long a member may take to say what it understands.
	levelTimeout = 3 * time.Second
)

func newLevels() *levels { return &levels{turn: make(chan struct{}, 1)} }

// cap sets capped. It waits for the first use of something new that may be under way. After that no such use is
// under way, or the store shows its level.
func (l *levels) cap(ctx context.Context, capped bool) error {
	select {
	case l.turn <- struct{}{}:
		l.capped.Store(capped)
		l.refusal = nil
		<-l.turn
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func nothingToDo() {}

// mayPropose returns an error, which tells the client what has to be done, unless every member can read the
// command. If there is no error, the caller calls proposed when the proposal has ended. Commands that 0.1.0
// reads cost nothing here.
func (s *member) mayPropose(ctx context.Context, command kv.Command) (proposed func(), err error) {
	level := command.Level()
	if level == 1 || level <= s.store.Level() {
		return nothingToDo, nil
	}
	waiting, cancel := s.deadline(ctx)
	defer cancel()
	select {
	case s.levels.turn <- struct{}{}:
	case <-waiting.Done():
		return nil, readError(ctx, waiting.Err())
	}
	endTurn := func() { <-s.levels.turn }
	if err := s.mayUse(ctx, waiting, command); err != nil {
		endTurn()
		return nil, err
	}
	return endTurn, nil
}

// mayUse is mayPropose for the call that has the turn.
func (s *member) mayUse(ctx, waiting context.Context, command kv.Command) error {
	// Read the newest members and the newest store: another member may have let such a command pass.
	if _, err := s.node.Read(waiting, balsa.Linearizable); err != nil {
		return readError(ctx, err)
	}
	level := command.Level()
	switch {
	case level <= s.store.Level():
		return nil
	case command.LeaseRevoke != nil:
		// There has never been a lease. This would be the log's first command about leases.
		return storeError(kv.ErrLeaseNotFound)
	case s.levels.capped.Load():
		return errDowngradeEnabled
	case s.levels.refusal != nil && time.Since(s.levels.refusedAt) < refusalAge:
		return s.levels.refusal
	}
	s.levels.refusal = s.askLevels(waiting, level)
	s.levels.refusedAt = time.Now()
	return s.levels.refusal
}

// askLevels asks all other members whether they understand a level. The error says which members do not.
func (s *member) askLevels(ctx context.Context, level int) error {
	ctx, cancel := context.WithTimeout(ctx, levelTimeout)
	defer cancel()
	st := s.node.Status()
	missing := make([]string, len(st.Members))
	var asked sync.WaitGroup
	for i, m := range st.Members {
		if m.ID != st.ID {
			asked.Go(func() { missing[i] = s.lacks(ctx, m, level) })
		}
	}
	asked.Wait()
	var todo []string
	for _, what := range missing {
		if what != "" {
			todo = append(todo, what)
		}
	}
	if len(todo) == 0 {
		return nil
	}
	if slices.Contains(todo, endDowngrade) {
		return errDowngradeEnabled
	}
	return status.Errorf(codes.FailedPrecondition, "balsa: there are no %s before every member understands them: %s",
		Brings(level), s.named(strings.Join(todo, "; ")))
}

// lacks says what has to be done before the member understands the level, or returns nothing. A member that has
// never shown a data folder has most likely never started. It does not count unless it answers.
func (s *member) lacks(ctx context.Context, m balsa.Member, level int) string {
	understood, err := levelOf(ctx, s.node, m.ID)
	switch {
	case err == nil && understood == 1: // it is capped: the release that understands no more does not answer
		return endDowngrade
	case err == nil && understood < level, errors.Is(err, balsa.ErrNoConversation):
		return "upgrade member " + m.ID.Hex()
	case err != nil && m.Incarnation != 0:
		return fmt.Sprintf("start member %x, which does not answer (%v)", m.ID, err)
	}
	return ""
}

// endDowngrade is what has to be done before a member that is capped understands more.
const endDowngrade = "end the downgrade"

// levelsService tells other members the highest level that this member understands. They can also cap it: see
// downgrade.go.
func levelsService(m *member) *grpc.ServiceDesc {
	const name = "balsa.Levels"
	return &grpc.ServiceDesc{ServiceName: name, Methods: []grpc.MethodDesc{
		ownMethod(name, "Understood", func(context.Context, *emptypb.Empty) (*wrapperspb.UInt32Value, error) {
			return wrapperspb.UInt32(m.levels.understood()), nil
		}),
		ownMethod(name, "Cap", func(ctx context.Context, capped *wrapperspb.BoolValue) (*emptypb.Empty, error) {
			return &emptypb.Empty{}, m.levels.cap(ctx, capped.Value)
		}),
	}}
}

func (l *levels) understood() uint32 {
	if l.capped.Load() {
		return 1
	}
	return kv.LevelMax
}

// levelOf asks a member for the highest level that it understands. It opens a connection for that: the one of conn
// may pause after a failure, and would then tell of a process that has been replaced since.
func levelOf(ctx context.Context, n node, id balsa.NodeID) (int, error) {
	c, err := dialPeer(n, id)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	var level wrapperspb.UInt32Value
	if err := c.Invoke(ctx, "/balsa.Levels/Understood", &emptypb.Empty{}, &level); err != nil {
		return 0, c.explain(err)
	}
	return int(level.Value), nil
}
