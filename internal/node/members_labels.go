package node

import (
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// Labels are Member.Name and Member.Data.

func (m Member) labeled() bool { return m.Name != "" || m.Data != "" }

// labels returns the entries of Members that have labels. They are not part of the initial configuration, which must be
// the same on all members. The first leader records them.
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
