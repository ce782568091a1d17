package balsa

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/balsa-raft/balsa/raft"
)

// Labels are Member.Name and Member.Data. raft/labels.go keeps them out of the log while a member is too old for them.

func (m Member) labeled() bool { return m.Name != "" || m.Data != "" }

// labels returns the entries of Members that have labels. They are not part of the initial configuration, which is
// stored and replicated before the releases of the other members are known.
func (c Config) labels() (labels []raft.Member) {
	for _, m := range c.Members {
		if m.labeled() {
			labels = append(labels, raft.Member{ID: m.ID, Name: m.Name, Data: m.Data})
		}
	}
	return labels
}

// validateLabels returns an error for the first invalid name or data.
func validateLabels(what string, members []Member) error {
	for i, m := range members {
		if n := max(len(m.Name), len(m.Data)); n > raft.LabelBytesMax {
			return fmt.Errorf("balsa: %s: the Name or Data of member %x has %d bytes, the limit is %d",
				what, m.ID, n, raft.LabelBytesMax)
		}
		if m.Name != "" && slices.ContainsFunc(members[:i], func(o Member) bool { return o.Name == m.Name }) {
			return fmt.Errorf("balsa: %s: member %x needs a Name that no other member has, not %q", what, m.ID, m.Name)
		}
	}
	return nil
}

// validateLabelBytes rejects Members whose labels are valid, but do not fit into one configuration.
func (c Config) validateLabelBytes() error {
	fitted := c.configuration().WithLabels(c.labels())
	for _, m := range c.labels() {
		if is, _ := fitted.Member(m.ID); !is.Labeled() {
			return fmt.Errorf("balsa: Config.Members exceeds 32 KiB at member %x: shorten the names or data", m.ID)
		}
	}
	return nil
}

// dropUnrecordedLabels clears the labels that Status takes from Config.Members but that are not in the log. Otherwise a
// list from Status could not be passed to ChangeMembers during a rolling upgrade.
func (c Config) dropUnrecordedLabels(members []Member, current raft.Configuration) {
	shown := current.WithLabels(c.labels())
	for i, m := range members {
		recorded, _ := current.Member(m.ID)
		if status, _ := shown.Member(m.ID); !recorded.Labeled() && m.Name == status.Name && m.Data == status.Data {
			members[i].Name, members[i].Data = "", ""
		}
	}
}

// checkLabelSupport rejects a change to members if it would send labels to a running server of 0.1.0 or 0.2.0. The
// leader's own check does not cover an old leader, which cannot decode the request, or a server that is not added yet.
func (n *Node[C, R]) checkLabelSupport(ctx context.Context, members []Member, now raft.Configuration) error {
	inUse := slices.ContainsFunc(now.Members, raft.Member.Labeled)
	if !inUse && !slices.ContainsFunc(members, Member.labeled) {
		return nil
	}
	toQuery := slices.DeleteFunc(slices.Clone(members), func(m Member) bool { _, is := now.Member(m.ID); return is })
	if !inUse {
		toQuery = append(toQuery, membersOf(now)...)
	}
	connected, old := n.runtime.Transport.ConnectedAt(), make([]string, len(toQuery))
	var queries sync.WaitGroup
	for i, m := range toQuery {
		if m.ID == n.config.ID || m.Promoting && connected[m.ID] == "" { // it may never start: do not wait for it
			continue
		}
		queries.Go(func() {
			if n.runtime.PeerAt(ctx, cmp.Or(connected[m.ID], m.Address)).LacksLabels(n.cluster()) {
				old[i] = "member " + m.ID.Hex()
			}
		})
	}
	queries.Wait()
	if old = slices.DeleteFunc(old, func(s string) bool { return s == "" }); len(old) == 0 {
		return ctx.Err()
	}
	return invalidChange("member names and data need a release after 0.2.0 on every member: upgrade %s",
		strings.Join(old, ", "))
}
