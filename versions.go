package balsa

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/errprefix"
)

// Versioned is implemented by a state machine whose commands have changed since its first release, with new kinds or
// new fields that matter. It makes rolling upgrades safe. Open detects it by its methods.
//
// Old binaries cannot apply such commands, so none enters the log until every member supports its version. Until then
// Propose rejects it with ErrNotUnderstood, and names the members to upgrade. Commands of version 1 always pass. There
// is nothing to call or enable.
//
// Once the log has a command of a new version, a member with an old binary stops before that command, and Node.Err or
// the error of Open names the version that it needs. It never applies or skips a command that it does not support, and
// as a learner it is not promoted. Before that first command, any member can be rolled back.
//
// A state machine that does not implement Versioned supports version 1.
type Versioned[C any] interface {
	// CommandVersion returns the newest command version that this binary supports. It is a constant: increment it
	// whenever commands change.
	CommandVersion() int
	// VersionOf returns the version that introduced a command: 1 for the original ones. It must depend only on the
	// command, and is called concurrently.
	VersionOf(command C) int
}

// ErrNotUnderstood reports an unsupported command version. It is wrapped, with ErrNotCommitted, if not every member has
// confirmed that it supports the command's version. See Versioned.
var ErrNotUnderstood = errors.New("balsa: not every member supports the command")

// versions is what a member remembers of asking the others which commands they know.
type versions struct {
	turn chan struct{} // holds a token while one call asks; the others wait for what it finds

	// Only the call that has the turn uses these.
	refusal   error // the result of the last time; nil if all members knew the version
	asked     int   // the version that it is about
	refusedAt time.Time
}

func newVersions() *versions { return &versions{turn: make(chan struct{}, 1)} }

// rejectionAge is how long a rejection is cached for later commands. Callers retry at once, and the members would be
// asked just as often.
const rejectionAge = 500 * time.Millisecond

// versionOf returns the version that members need to know for a command.
func (m *machine[C, R]) versionOf(command C) int {
	if m.versioned == nil {
		return 1
	}
	return m.versioned.VersionOf(command)
}

// CommandVersion implements host.Versioned.
func (m *machine[C, R]) CommandVersion() uint32 {
	if m.versioned == nil {
		return 1
	}
	return uint32(max(1, m.versioned.CommandVersion()))
}

// mayPropose returns an error, which wraps ErrNotCommitted, unless there can be commands of a version in the log. If
// this is the first one, mayPropose asks all members, and then says so in the log.
func (n *Node[C, R]) mayPropose(ctx context.Context, version int) error {
	switch {
	case version <= int(n.group.CommandVersion()):
		return nil
	case version > int(n.machine.CommandVersion()):
		return errorf("%w: %w: it is of version %d, and this binary's CommandVersion is %d",
			ErrNotCommitted, ErrNotUnderstood, version, n.machine.CommandVersion())
	}
	select {
	case n.versions.turn <- struct{}{}:
		defer func() { <-n.versions.turn }()
	case <-ctx.Done():
		return host.Outcome(ErrNotCommitted, ctx.Err())
	}
	// Another member may have activated the version. And the members that are asked must be the newest.
	if _, err := n.Read(ctx, Linearizable); err != nil {
		return host.Outcome(ErrNotCommitted, err)
	}
	if version <= int(n.group.CommandVersion()) {
		return nil
	}
	if v := n.versions; v.refusal == nil || v.asked != version || time.Since(v.refusedAt) >= rejectionAge {
		v.refusal, v.asked, v.refusedAt = n.askVersions(ctx, version), version, time.Now()
	}
	if err := n.versions.refusal; err != nil {
		return err
	}
	return n.activateVersion(ctx, version)
}

// activateVersion records in the log that commands of a version may follow.
func (n *Node[C, R]) activateVersion(ctx context.Context, version int) error {
	for {
		p := &host.Proposal{}
		p.SetCommandVersion(uint32(version))
		_, err := n.propose(ctx, p)
		switch {
		case err == nil:
			n.config.Logger.Info("enabled a new command version; older binaries can no longer run in this cluster",
				"version", version)
			return nil
		case !errors.Is(err, host.ErrSkipped): // else it may be in the log, and twice is as good as once
			return host.Outcome(ErrNotCommitted, err)
		}
	}
}

// askVersions asks all other members whether they know a version. The error says which of them do not.
func (n *Node[C, R]) askVersions(ctx context.Context, version int) error {
	members := n.Status().Members
	todo := make([]string, len(members))
	var asked sync.WaitGroup
	for i, m := range members {
		if m.ID != n.config.ID {
			asked.Go(func() { todo[i] = n.lacksVersion(ctx, m, version) })
		}
	}
	asked.Wait()
	if ctx.Err() == nil && !slices.Equal(members, n.Status().Members) {
		return n.askVersions(ctx, version) // a member that was not asked may have started, and been promoted
	}
	todo = slices.DeleteFunc(todo, func(what string) bool { return what == "" })
	if len(todo) == 0 {
		return nil
	}
	return errorf("%w: %w: it is of version %d: %s",
		ErrNotCommitted, ErrNotUnderstood, version, strings.Join(todo, "; "))
}

// lacksVersion says what has to be done before a member knows a version, or returns nothing. A member that has never
// reported a data directory has most likely never started, and does not count unless it responds.
func (n *Node[C, R]) lacksVersion(ctx context.Context, m Member, version int) string {
	address := cmp.Or(n.transport.ConnectedAt()[m.ID], m.Address)
	// A member with an older Balsa does not know the query, and responds that the address is unknown.
	is, err := n.config.FindPlace(ctx, address, versionOf+strconv.FormatUint(uint64(n.number), 16))
	switch {
	case err == nil && (is.Member == m.ID || is.Member == 0) && is.Version < Index(version):
		return fmt.Sprintf("start member %x with the newer binary, it supports version %d",
			uint64(m.ID), max(1, is.Version))
	case err == nil && is.Member != m.ID:
		err = fmt.Errorf("member %x is at its address", uint64(is.Member))
	}
	if err != nil && m.Incarnation != 0 {
		return fmt.Sprintf("start member %x, which does not respond: %s", uint64(m.ID), errprefix.Trim(err))
	}
	return ""
}

// A leader promotes no learner whose command version is too old. Members report their version with each
// acknowledgement. What follows are the two cases in which the host needs more: see host/membership_change.go.

// leveled is the server's state machine, which has feature levels instead of command versions.
type leveled[C, R any] interface {
	FeatureLevels() (known, inUse uint32)
	// FeatureLevelOf returns the highest level that another member supports, or zero if that is unknown.
	FeatureLevelOf(ctx context.Context, n *Node[C, R], member NodeID) uint32
}

// FeatureLevels passes on the levels of a state machine that has any.
func (m *machine[C, R]) FeatureLevels() (known, inUse uint32) {
	if l, ok := m.user.(leveled[C, R]); ok {
		return l.FeatureLevels()
	}
	return 0, 0
}

// AskVersion asks a learner of 0.1.0 or 0.2.0 for its command version.
func (m *machine[C, R]) AskVersion(member NodeID, respond func(uint32)) {
	go func() { respond(m.node.askLearner(member)) }()
}

// askLearner returns the command version that a connected member supports, or zero if it does not respond.
func (n *Node[C, R]) askLearner(member NodeID) uint32 {
	if l, ok := n.machine.user.(leveled[C, R]); ok {
		return l.FeatureLevelOf(n.ctx, n, member)
	}
	question := versionOf + strconv.FormatUint(uint64(n.number), 16)
	switch is, err := n.transport.Ask(n.ctx, n.transport.ConnectedAt()[member], question); {
	case err == nil && is.Member == member:
		return uint32(is.At)
	case err == nil && is.Member == 0: // 0.1.0 does not know the question
		return 1
	}
	return 0
}
