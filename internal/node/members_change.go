package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/raft"
)

type Change struct {
	Members []Member
	Base    uint64
	Force   bool
	Apart   bool
	Ready   bool
	Begin   bool
}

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
		return &raft.ChangeError{Reason: raft.ChangeStale, Detail: "Change.Base is outdated; read the members again"}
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
	for errors.Is(err, host.ErrSuperseded) && ctx.Err() == nil {
		current := n.group.Configuration().Configuration
		if amends(current, change.ID) {
			return n.awaitAmended(ctx, c, before)
		}
		if !leadsTo(current, c.Members) {
			break
		}
		change = waitOnlyChange(current)
		next := n.submitChange(ctx, c, change)
		if errors.As(next, new(*raft.ChangeError)) {
			break // a ChangeError would claim that nothing has changed
		}
		err = next
	}
	return err
}

// submitChange submits change to the group. It waits until the change completes or, with c.Begin, until it starts.
func (n *Node[C, R]) submitChange(ctx context.Context, c Change, change raft.Change) error {
	request := n.group.ChangeMembers(change)
	started := request.Started()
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
