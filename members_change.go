package balsa

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// Change is the desired membership, for Node.ChangeMembers. Only Members is required.
type Change struct {
	// Members is the complete new member list: a member that is not in it is removed. An empty Address, Name or
	// Data keeps the current one. Incarnation is ignored.
	Members []Member
	// Base is the Status.MembersVersion on which this change is based. If the members have changed since, the change is
	// rejected with ChangeStale. Zero means the version at the start of the call.
	Base uint64
	// Force makes the change even if the leader cannot reach a quorum of the new voters. The cluster is then
	// unavailable until it can.
	Force bool
	// Apart changes each member independently, as soon as it is ready. By default the change is atomic, once all new
	// voters have caught up. That removes a member only when its replacement is ready, but one server that never starts
	// blocks the whole change.
	Apart bool
	// Ready rejects the change with ChangeNotReady unless all new voters are learners that have caught up.
	Ready bool
	// Begin makes ChangeMembers return as soon as the change is certain to continue in the background. The new servers
	// are members by then. Future voters catch up as learners, for as long as that takes.
	Begin bool
}

// ChangeMembers changes the membership to c.Members. With joint consensus (thesis ch. 4) one call can add, remove,
// promote, demote and re-address any number of members. It works on every member. A new server is started with
// Config.Join. New voters first catch up as learners, until they have applied everything before the change. The last
// member that has the state is not removed. A removed leader transfers leadership first, and a removed member stops
// with ErrRemoved.
//
// It returns nil once the change is complete. An error may wrap:
//
//   - A ChangeError: the change was rejected, and nothing has changed.
//   - ErrUnknownOutcome: the change may have been made, or may still be.
//   - ErrSuperseded: a later change replaced this one while it waited for new members.
//   - ErrRejected, with ErrUnknownOutcome: the server of a new voter has rejected this member for five election
//     timeouts. The change completes if that server is corrected.
//
// If ctx ends first, a change that has started continues.
//
// The call is idempotent. If c asks for the current members, or for the target of the change in progress, no new change
// starts, Status.MembersVersion stays the same, and the call waits for the change in progress, if any. Adding Force or
// Apart replaces that change, but its caller keeps waiting for the same members.
func (n *Node[C, R]) ChangeMembers(ctx context.Context, c Change) error {
	if c.Begin { // it waits for no new voter
		return n.changeMembers(ctx, c)
	}
	return n.unlessRejected(ctx, c.Members, func(ctx context.Context) error { return n.changeMembers(ctx, c) })
}

func (n *Node[C, R]) changeMembers(ctx context.Context, c Change) error {
	if len(c.Members) == 0 {
		return errors.New("balsa: Change.Members is empty: list all members that the cluster should have")
	}
	if n.owner != nil {
		c.Members = withoutAddresses(c.Members)
	}
	current := n.group.Configuration().Configuration
	want := n.resolve(c, current)
	if !want.changesNothing(current) {
		// Invalid input must not wait for a quorum. A leaving member may share its address with its replacement.
		staying := slices.DeleteFunc(slices.Clone(c.Members), isLeaving)
		if err := validateMembers("Change.Members", staying, true); err != nil {
			return err
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	// The local configuration may predate a change that the caller has already seen complete on another member. The
	// read is skipped in a joint configuration: it would need both quorums, and c may be meant to replace a lost one.
	leaving := slices.ContainsFunc(c.Members, isLeaving)
	maybeStale := c.Base != membersVersion(current) || !current.Joint() && (leaving || want.changesNothing(current))
	if maybeStale {
		if err := n.syncMembers(ctx); err != nil {
			return err
		}
		current = n.group.Configuration().Configuration
		want = n.resolve(c, current)
	}
	switch {
	case leaving && want.Base != membersVersion(current): // only the configuration of that version resolves Leaving
		return &ChangeError{Reason: ChangeStale, Detail: "Change.Base is outdated; read the members again"}
	case !want.changesNothing(current):
		return n.startChange(ctx, want, current)
	case current.Change == 0: // still the initial configuration
		return nil
	}
	return n.awaitChange(ctx, want, waitOnlyChange(current))
}

// startChange validates the resolved change c, submits it and waits.
func (n *Node[C, R]) startChange(ctx context.Context, c Change, current raft.Configuration) error {
	if err := validateMembers("Change.Members", c.Members, true); err != nil {
		return err
	}
	if n.owner == nil {
		if err := checkAddresses(c.Members, current); err != nil {
			return err
		}
	}
	change := c.raft()
	// Without a Base, a member that was added since current was read would be removed.
	change.ID, change.Base = rand.Uint64(), cmp.Or(c.Base, membersVersion(current))
	return n.awaitChange(ctx, c, change)
}

// waitOnlyChange returns a request that only waits for the change that produced current.
func waitOnlyChange(current raft.Configuration) raft.Change {
	return raft.Change{ID: current.Change, Base: current.Change}
}

// awaitChange submits change, and waits until the membership matches c, even if another change with the same target
// supersedes it.
func (n *Node[C, R]) awaitChange(ctx context.Context, c Change, change raft.Change) error {
	before := n.group.Configuration().Configuration
	err := n.submitChange(ctx, c, change)
	for errors.Is(err, ErrSuperseded) && ctx.Err() == nil {
		current := n.group.Configuration().Configuration
		if amends(current, change.ID) {
			return n.awaitAmended(ctx, c, before)
		}
		if !leadsTo(current, c.Members) {
			break
		}
		change = waitOnlyChange(current)
		next := n.submitChange(ctx, c, change)
		if errors.As(next, new(*ChangeError)) {
			break // a ChangeError would claim that nothing has changed
		}
		err = next
	}
	return err
}

// submitChange submits change to the group. It waits until the change completes or, with c.Begin, until it starts.
func (n *Node[C, R]) submitChange(ctx context.Context, c Change, change raft.Change) error {
	request := n.group.ChangeMembers(change)
	started := request.Begun()
	if !c.Begin {
		started = nil
	}
	select {
	case <-started:
		return nil
	case <-request.Done():
		return request.Err()
	case <-ctx.Done():
	}
	n.group.AbandonChange(request)
	<-request.Done()
	if request.Err() == nil {
		return nil
	}
	return errorf("%w: %w", request.Err(), ctx.Err())
}

// checkAddresses returns an error if a new member has no address, because it would be unreachable.
func checkAddresses(members []Member, known raft.Configuration) error {
	for _, m := range members {
		if _, is := known.Member(m.ID); !is && m.Address == "" {
			return fmt.Errorf("balsa: Change.Members has a new member %x without an Address", uint64(m.ID))
		}
	}
	return nil
}

func (c Change) raft() raft.Change {
	change := raft.Change{Base: c.Base, Force: c.Force, Ready: c.Ready, Apart: c.Apart}
	for _, m := range c.Members {
		member := raft.Member{ID: m.ID, Address: m.Address, Priority: m.Priority, Suffrage: raft.Voter}
		member.Name, member.Data = m.Name, m.Data
		if m.Learner {
			member.Suffrage = raft.Learner
		}
		change.Members = append(change.Members, member)
	}
	return change
}
