package node

import (
	"context"
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/raft"
)

// addressEditor implements node.AddressEditor.
type addressEditor[C, R any] struct{ node *Node[C, R] }

func (e addressEditor[C, R]) CatchUp(ctx context.Context) error {
	_, err := e.node.Read(ctx, host.Linearizable)
	return err
}

func (e addressEditor[C, R]) SetAddress(ctx context.Context, address string, base raft.Configuration) error {
	return e.node.updateAddress(ctx, address, membersVersion(base))
}

// updateAddress changes this member's address in the configuration. Other members that are still listed at that address
// have moved too, and get the addresses at which they are now reached. The update fails until they are found.
func (n *Node[C, R]) updateAddress(ctx context.Context, address string, version uint64) error {
	if now := n.group.Configuration().Configuration; now.Pending() && now.Apart && !now.Forced {
		// A server that was added and never starts must not block the update.
		self, _ := now.Member(n.config.ID)
		want := raft.Member{ID: self.ID, Address: address, Suffrage: self.Target}
		if membersVersion(now) == version && self.Target != raft.NonMember && n.checkAmendment(now, want) == nil {
			return n.submitChange(ctx, Change{Begin: true}, amendment(now, want))
		}
	}
	st := n.Status()
	if st.MembersPending != "" {
		return errors.New("balsa: another membership change is in progress, and would be superseded")
	}
	members := withNewAddress(st.Members, n.config.ID, address, n.runtime.Transport.ConnectedAt())
	return n.ChangeMembers(ctx, Change{Members: members, Base: version})
}

// withNewAddress returns the members with the new address of the member id. A member that is listed at that address
// already gets the address at which it is reached, and so does a member that had no port when the cluster bootstrapped.
// If members have exchanged their addresses, all must change at once.
func withNewAddress(members []Member, id NodeID, address string, reached map[NodeID]string) []Member {
	members = slices.Clone(members)
	for i := range members {
		if members[i].ID == id {
			members[i].Address = address
		}
	}
	// Each new address may in turn collide with that of another member.
	for range members {
		for i := range members {
			m := &members[i]
			conflicts := transport.AnyPort(m.Address) || slices.ContainsFunc(members, func(o Member) bool {
				return o.ID != m.ID && o.Address == m.Address
			})
			if m.ID != id && conflicts && reached[m.ID] != "" {
				m.Address = reached[m.ID]
			}
		}
	}
	return members
}
