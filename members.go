package balsa

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport"
	"github.com/balsa-raft/balsa/vfs"
)

// Member is a server of the cluster. Callers set the first four fields; Status sets all of them. An entry of
// Status.Members that is passed to Node.ChangeMembers unedited changes nothing, also while a change is in progress.
type Member struct {
	ID NodeID
	// Address is where the other members reach this one, host:port. It can change (Node.ChangeMembers).
	Address string
	// Learner: the member receives everything, but has no vote and counts for no majority. All others are voters,
	// or become voters once they have caught up.
	Learner bool
	// Priority: a leader hands over to a healthy voter whose priority is higher than its own. Zero is the default,
	// and the lowest.
	Priority uint8

	// Status sets the rest. Open and Join do not read it.

	// Promoting: the member is still a learner, and becomes a voter as soon as it has caught up. In Change.Members it
	// takes precedence over Learner: clear it to cancel the promotion.
	Promoting bool
	// Leaving: the change in progress removes the member, or makes it a learner. In Change.Members it lets that
	// proceed, and never adds a member: clear it to keep the member as Learner says.
	Leaving bool
	// Incarnation is that of the member's data folder; zero until the leader has heard from the member.
	Incarnation uint64
}

// Change says who the members shall be, for Node.ChangeMembers. Only Members is required.
type Change struct {
	// Members are all members that there shall be: a member that is not in the list is removed. If Address
	// is empty, the member keeps the one that it has. Incarnation is not read.
	Members []Member
	// Base is the Status.MembersVersion that this change was decided on. If somebody else has changed the members
	// since, the change is refused with ChangeStale. Zero is the version when the call begins.
	Base uint64
	// Force makes the change even if the leader does not hear a majority of the new voters. The cluster then
	// stands still until there is such a majority.
	Force bool
	// Apart lets each member become what it is to be as soon as it can. Without it, the change is made in one
	// step, once all new voters have caught up. Then a member is removed only when the one that takes its place is
	// ready, but a single server that never starts holds up the whole change.
	Apart bool
	// Ready refuses the change, with ChangeNotReady, unless all members that it makes voters are learners that
	// have caught up.
	Ready bool
	// Begin makes ChangeMembers return as soon as the change is sure to go on by itself. By then the new servers
	// are members. Those that are to become voters catch up as learners, for as long as it takes.
	Begin bool
}

// ChangeMembers makes the members what c wants. In one step (thesis ch. 4, joint consensus) it can add, remove,
// promote and demote any number of members, and give them other addresses. It works on every member. New voters
// first catch up as learners, until their state machines have applied all that came before the change. The last member
// that has the state is not removed. A new server is started with Config.Join. A leader that is removed hands over
// first; a removed member stops with ErrRemoved.
//
// It returns nil once the whole change is made. If it fails, see what the error wraps:
//
//   - A ChangeError: the change was refused, and nothing has changed.
//   - ErrUnknownOutcome: the change may have been made, or may yet be.
//   - ErrSuperseded: a later change took the place of this one while it waited for new members.
//
// If ctx ends first, a change that has begun goes on.
//
// If c asks for the members that there are, or that the change in progress leads to, no new change starts and
// Status.MembersVersion stays the same. The call waits for the change in progress, if there is one. To set Force or
// Apart for that change replaces it, but its caller keeps waiting for the same members.
func (n *Node[C, R]) ChangeMembers(ctx context.Context, c Change) error {
	if len(c.Members) == 0 {
		return errors.New("balsa: Change.Members is empty: it is all members that there shall be")
	}
	if n.in != nil {
		c.Members = withoutAddresses(c.Members)
	}
	now := n.group.Configuration().Configuration
	want := n.resolve(c, now)
	if !want.changesNothing(now) {
		// Invalid input must not wait for a quorum. A leaving member may share its address with its replacement.
		staying := slices.DeleteFunc(slices.Clone(c.Members), isLeaving)
		if err := validateMembers("Change.Members", staying, true); err != nil {
			return err
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	// What this member knows may be from before a change that the caller has already seen the end of on another
	// member. In a joint configuration a read needs both quorums, and c may be meant to replace one that is lost.
	leaving := slices.ContainsFunc(c.Members, isLeaving)
	unsure := c.Base != membersVersion(now) || !now.Joint() && (leaving || want.changesNothing(now))
	if unsure && !n.group.Status().LacksState { // without state no read ends, and c may be the way to get it back
		if _, err := n.Read(ctx, Linearizable); err != nil {
			return fmt.Errorf("balsa: the members are not changed: this member cannot learn who they are: %w", err)
		}
		now = n.group.Configuration().Configuration
		want = n.resolve(c, now)
	}
	switch {
	case leaving && want.Base != membersVersion(now): // only the configuration of that version resolves Leaving
		return &ChangeError{Reason: ChangeStale, Detail: "Change.Base is outdated; read the members again"}
	case !want.changesNothing(now):
		return n.startChange(ctx, want, now)
	case now.Change == 0: // the first members
		return nil
	}
	return n.awaitChange(ctx, want, following(now))
}

// startChange validates the resolved change c, submits it and waits.
func (n *Node[C, R]) startChange(ctx context.Context, c Change, now raft.Configuration) error {
	if err := validateMembers("Change.Members", c.Members, true); err != nil {
		return err
	}
	if n.in == nil {
		if err := checkAddresses(c.Members, now); err != nil {
			return err
		}
	}
	return n.awaitChange(ctx, c, c.raft())
}

// following returns the request that only waits for the change that has led to now.
func following(now raft.Configuration) raft.Change {
	return raft.Change{ID: now.Change, Base: now.Change}
}

// awaitChange submits change, and waits until the members are those of c, also if another change with the same goal
// replaces it.
func (n *Node[C, R]) awaitChange(ctx context.Context, c Change, change raft.Change) error {
	err := n.submitChange(ctx, c, change)
	for errors.Is(err, ErrSuperseded) && ctx.Err() == nil {
		now := n.group.Configuration().Configuration
		if !leadsTo(now, c.Members) {
			break
		}
		next := n.submitChange(ctx, c, following(now))
		if errors.As(next, new(*ChangeError)) {
			break // a ChangeError would claim that nothing has changed
		}
		err = next
	}
	return err
}

// submitChange passes change to the group, and waits as long as c.Begin says.
func (n *Node[C, R]) submitChange(ctx context.Context, c Change, change raft.Change) error {
	wish := n.group.ChangeMembers(change)
	begun := wish.Begun()
	if !c.Begin {
		begun = nil
	}
	select {
	case <-begun:
		return nil
	case <-wish.Done():
		return wish.Err()
	case <-ctx.Done():
	}
	n.group.AbandonChange(wish)
	<-wish.Done()
	if wish.Err() == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", wish.Err(), ctx.Err())
}

// checkAddresses returns an error if there is a new member without an address. Nobody could reach it.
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
		if m.Learner {
			member.Suffrage = raft.Learner
		}
		change.Members = append(change.Members, member)
	}
	return change
}

// validateMembers returns an error about the first member that cannot be. If keep is set, addresses may be empty.
func validateMembers(what string, members []Member, keep bool) error {
	ids, addresses := map[NodeID]bool{}, map[string]bool{}
	if len(members) > raft.MembersMax {
		return fmt.Errorf("balsa: %s has %d members, the limit is %d", what, len(members), raft.MembersMax)
	}
	for _, m := range members {
		switch {
		case m.ID == 0 || ids[m.ID]:
			return fmt.Errorf("balsa: %s: member %x at %q has no id or address, or shares one with another",
				what, m.ID, m.Address)
		case len(m.Address) > raft.AddressBytesMax:
			return fmt.Errorf("balsa: %s: the address of member %x has %d bytes, the limit is %d",
				what, m.ID, len(m.Address), raft.AddressBytesMax)
		case m.Address == "" && keep:
		case !keep && transport.AnyPort(m.Address): // it is not known yet where the member will be
		case m.Address == "" || addresses[m.Address]:
			return fmt.Errorf("balsa: %s: member %x at %q has no id or address, or shares one with another",
				what, m.ID, m.Address)
		case keep:
			if err := transport.CheckAdvertise(m.Address); err != nil {
				return fmt.Errorf("balsa: %s: nobody could reach member %x: %w", what, m.ID, err)
			}
		}
		ids[m.ID], addresses[m.Address] = true, true
	}
	return nil
}

// membersOf returns the members of a configuration as Status shows them.
func membersOf(c raft.Configuration) (members []Member) {
	for _, m := range c.Members {
		members = append(members, Member{
			ID: m.ID, Address: m.Address, Priority: m.Priority, Incarnation: m.Incarnation,
			Learner:   m.Suffrage != raft.Voter,
			Promoting: m.Suffrage == raft.Learner && m.Target == raft.Voter,
			Leaving:   m.Target < m.Suffrage || m.Suffrage < m.Old,
		})
	}
	return members
}

// FolderOwner returns the cluster and the member that the data folder dir belongs to, for Config.Join and
// Config.ID. If there is no such folder, the error wraps fs.ErrNotExist.
func FolderOwner(dir string) (cluster uint64, member NodeID, err error) {
	id, err := host.ReadIdentity(vfs.OS(), dir)
	return id.ClusterID, id.Member, err
}

// Place is where an address belongs, as one member knows it.
type Place struct {
	Cluster uint64 // for Config.Join
	Member  NodeID // whose address it is; zero: no member's
	// Incarnation is that of the member's data folder; zero if the member has not shown one yet. If it has, it
	// must not start with an empty folder: see ErrReplaced.
	Incarnation uint64
	// Version is that of the members that this answer is based on. If two members disagree, the one with the
	// larger Version is right.
	Version Index
}

// FindPlace asks the member at peer which cluster it belongs to, and which member of that cluster is reached at
// address. If address is empty, the answer is about the member at peer itself. Both are addresses for other
// members, host:port, and not for clients.
//
// So a server that was added under its address, and knows no more than the addresses of other members, finds its
// Config.Join and Config.ID. FindPlace waits for two seconds at most.
// It dials plain TCP: if the members use Config.Network or Config.TLS, call Config.FindPlace.
func FindPlace(ctx context.Context, peer, address string) (Place, error) {
	return Config{}.FindPlace(ctx, peer, address)
}

// FindPlace is the function FindPlace over c.Network and c.TLS. It reads no other field.
func (c Config) FindPlace(ctx context.Context, peer, address string) (Place, error) {
	a, err := transport.Config{Network: c.Network, TLS: c.TLS.transport()}.Ask(ctx, peer, address)
	return Place{Cluster: a.ClusterID, Member: a.Member, Incarnation: a.Incarnation, Version: a.At}, err
}
