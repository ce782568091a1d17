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

// AddMember and RemoveMember are compare-and-swap loops over the configuration. Each submits an amendment: a change
// with Apart that edits one member, and repeats the targets of all others.

func (n *Node[C, R]) AddMember(ctx context.Context, m Member) error {
	one := []Member{m}
	one[0].Learner = m.Learner && !m.Promoting
	if n.owner != nil {
		one = withoutAddresses(one)
	}
	if err := validateMembers("AddMember", one, true); err != nil {
		return err
	}
	if err := n.syncMembers(ctx); err != nil {
		return err
	}
	return n.unlessRejected(ctx, one, func(ctx context.Context) error {
		return n.changeMember(ctx, Change{Members: one}.raft().Members[0])
	})
}

func (n *Node[C, R]) RemoveMember(ctx context.Context, id NodeID) error {
	err := n.syncMembers(ctx)
	if err == nil {
		err = n.changeMember(ctx, raft.Member{ID: id, Suffrage: raft.NonMember})
	}
	if id == n.config.ID && (errors.Is(err, host.ErrRemoved) || errors.Is(n.Err(), host.ErrRemoved)) {
		return nil
	}
	return err
}

// changeMember changes one member to match want, and waits for the result.
func (n *Node[C, R]) changeMember(ctx context.Context, want raft.Member) error {
	started := false
	return n.pollMembers(ctx, func(now raft.Configuration) (waits string, err error) {
		switch existing, _ := now.Member(want.ID); {
		case hasTarget(existing, want) && existing.Suffrage == existing.Target:
			return "", nil
		case hasTarget(existing, want) && (started || now.Apart || !amendable(now)):
			started = true
			return fmt.Sprintf("member %x to become a %v", want.ID, want.Suffrage), nil
		case started: // the target was set, and a later call has changed it: another attempt would undo that call
			return "", errorf("%w: member %x was changed again", host.ErrSuperseded, want.ID)
		case !amendable(now):
			return "the ChangeMembers in progress to complete or be canceled", nil
		}
		if err := n.checkAmendment(now, want); err != nil {
			return "", err
		}
		err = n.submitChange(ctx, Change{Begin: true}, amendment(now, want))
		started = err == nil
		var rejected *raft.ChangeError
		if errors.Is(err, host.ErrSuperseded) {
			started, err = true, nil
		} else if errors.As(err, &rejected) && rejected.Reason == raft.ChangeStale && ctx.Err() == nil {
			err = nil
		}
		return "the leader", err
	})
}

// hasTarget reports whether have matches want, or will once the change in progress completes.
func hasTarget(have, want raft.Member) bool {
	return have.Target == want.Suffrage && cmp.Or(want.Priority, have.Priority) == have.Priority &&
		keepsMetadata(have, want)
}

// keepsMetadata reports whether want leaves the member's address, name and data unchanged.
func keepsMetadata(have, want raft.Member) bool {
	return cmp.Or(want.Address, have.Address) == have.Address && cmp.Or(want.Name, have.Name) == have.Name &&
		cmp.Or(want.Data, have.Data) == have.Data
}

func isOutgoing(m raft.Member) bool { return m.Target < m.Suffrage }

// amendable reports whether the change in progress, if any, can continue with Apart and without Force. An atomic
// replacement cannot: the old member would leave before the new one is ready.
func amendable(current raft.Configuration) bool {
	return current.AtRest() || !current.Forced && (current.Apart || !slices.ContainsFunc(current.Members, isOutgoing))
}

func (n *Node[C, R]) checkAmendment(current raft.Configuration, want raft.Member) error {
	existing, known := current.Member(want.ID)
	if !known && want.Address == "" && n.owner == nil {
		return invalidChange("the new member %x needs an Address", want.ID)
	}
	otherVoter := false
	for _, o := range current.Members {
		if o.ID == want.ID || o.Target == raft.NonMember {
			continue
		}
		if want.Address != "" && o.Address == want.Address {
			return invalidChange("member %x has the address %s: remove it first", o.ID, o.Address)
		}
		otherVoter = otherVoter || o.Suffrage == raft.Voter && o.Target == raft.Voter
	}
	if existing.Suffrage == raft.Voter && want.Suffrage != raft.Voter && !otherVoter {
		return invalidChange("member %x is the last voter: add another voter first", want.ID)
	}
	return nil
}

func invalidChange(format string, args ...any) error {
	return &raft.ChangeError{Reason: raft.ChangeInvalid, Detail: fmt.Sprintf(format, args...)}
}

// amendmentBits is how many low bits of an amendment's ID are random. It inherits the others from the change in
// progress, whose caller can then distinguish an amendment from a replacement.
const amendmentBits = 40

func amendment(current raft.Configuration, want raft.Member) raft.Change {
	change := raft.Change{Base: membersVersion(current), Apart: true}
	if !current.AtRest() {
		change.ID = current.Change ^ (1 + rand.Uint64N(1<<amendmentBits-1))
	}
	for _, m := range current.Members {
		if m.ID == want.ID {
			want.Priority = cmp.Or(want.Priority, m.Priority)
		} else if m.Target != raft.NonMember {
			change.Members = append(change.Members, raft.Member{ID: m.ID, Suffrage: m.Target, Priority: m.Priority})
		}
	}
	if want.Suffrage != raft.NonMember {
		change.Members = append(change.Members, want)
	}
	return change
}

// amends reports whether only amendments have followed the change with this ID.
func amends(current raft.Configuration, id uint64) bool {
	return current.Apart && (current.Change^id)>>amendmentBits == 0
}

// awaitAmended waits for the change c, after an AddMember or a RemoveMember has amended it. The configuration then has
// another change's ID, so c is complete when each member that it affects has reached the role that c gives it. before
// is the configuration from which c started.
func (n *Node[C, R]) awaitAmended(ctx context.Context, c Change, before raft.Configuration) error {
	wanted := c.raft().Members
	for _, m := range before.Members {
		if !slices.ContainsFunc(wanted, func(w raft.Member) bool { return w.ID == m.ID }) {
			wanted = append(wanted, raft.Member{ID: m.ID, Suffrage: raft.NonMember})
		}
	}
	return n.pollMembers(ctx, func(now raft.Configuration) (waits string, err error) {
		for _, want := range wanted {
			was, _ := before.Member(want.ID)
			switch existing, _ := now.Member(want.ID); {
			case was.Suffrage == want.Suffrage: // c does not wait for this member
			case existing.Target != want.Suffrage:
				return "", errorf("%w: member %x was changed again", host.ErrSuperseded, want.ID)
			case existing.Suffrage != existing.Target:
				waits = fmt.Sprintf("member %x to become a %v", want.ID, want.Suffrage)
			}
		}
		return waits, nil
	})
}
