package raft

import (
	"cmp"
	"fmt"
	"slices"
)

// Labels are Member.Name and Member.Data.

// LabelBytesMax bounds Member.Name and Member.Data, each.
const LabelBytesMax = 255

// Labeled reports whether m has a name or data.
func (m Member) Labeled() bool { return m.Name != "" || m.Data != "" }

func (c Configuration) labeled() bool { return slices.ContainsFunc(c.Members, Member.Labeled) }

// WithLabels returns c with the name and data from defaults for each member that has neither. It skips those that would
// duplicate a name, or make c too large.
func (c Configuration) WithLabels(defaults []Member) Configuration {
	for _, d := range defaults {
		i, ok := slices.BinarySearchFunc(c.Members, d, byID)
		if !ok || c.Members[i].Labeled() {
			continue
		}
		next := c
		next.Members = slices.Clone(c.Members)
		next.Members[i].Name, next.Members[i].Data = d.Name, d.Data
		if next.checkNames() == nil && next.checkLabelSizes() == nil {
			c = next
		}
	}
	return c
}

// checkNames rejects duplicate names. A member that is being removed may share its name with its replacement.
func (c Configuration) checkNames() error {
	for i, m := range c.Members {
		for _, o := range c.Members[:i] {
			bothStay := m.Target != NonMember && o.Target != NonMember
			if bothStay && m.Name != "" && m.Name == o.Name {
				return fmt.Errorf("members %x and %x would both be named %q: rename or remove one", o.ID, m.ID, m.Name)
			}
		}
	}
	return nil
}

// configurationBytesMax is the largest configuration that a snapshot header can store. Only labels can exceed it.
const configurationBytesMax = 32 << 10

func (c Configuration) checkLabelSizes() error {
	size := configurationHeadBytes
	for _, m := range c.Members {
		if n := max(len(m.Name), len(m.Data)); n > LabelBytesMax {
			return fmt.Errorf("the name or data of member %x is %d bytes long; the limit is %d", m.ID, n, LabelBytesMax)
		}
		size += memberFixedBytes + len(m.Address) + 1 + len(m.Name) + 1 + len(m.Data)
	}
	if size > configurationBytesMax {
		return fmt.Errorf("the members take %d bytes; the limit is %d: shorten their names or data",
			size, configurationBytesMax)
	}
	return nil
}

func appendLabels(b []byte, members []Member) []byte {
	for _, m := range members {
		b = append(append(b, byte(len(m.Name))), m.Name...)
		b = append(append(b, byte(len(m.Data))), m.Data...)
	}
	return b
}

// decodeLabels is the inverse of appendLabels. It requires a label, so that a configuration has only one encoding.
func decodeLabels(b []byte, members []Member) (rest []byte, ok bool) {
	for i := range members {
		for _, label := range []*string{&members[i].Name, &members[i].Data} {
			if len(b) == 0 || len(b) <= int(b[0]) {
				return nil, false
			}
			end := 1 + int(b[0])
			*label, b = string(b[1:end]), b[end:]
		}
	}
	return b, slices.ContainsFunc(members, Member.Labeled)
}

// SetNames replaces the names of all members by those in named, where a member may be missing or have none. Like
// recordLabels it keeps Configuration.Change. Call it on the leader, with the index of the configuration from which the
// names were derived. An error is a *ChangeError.
func (r *Raft) SetNames(base Index, named []Member) error {
	r.ensureAwake()
	c := r.members.inForce()
	switch {
	case r.role != Leader:
		return &ChangeError{Reason: ChangeNotLeader, Detail: "the server that was asked is not the leader"}
	//mutant:false names-overwrite-a-later-change
	case c.Index != base:
		return &ChangeError{Reason: ChangeStale, Detail: "the membership has changed"}
	//mutant:false 1 names-set-while-joint
	//mutant:false 2 names-set-before-first-commit
	case c.Joint() || !r.hasCommittedInTerm() || r.transfer.to != 0:
		return &ChangeError{Reason: ChangeBusy, Detail: "an election or another change is in progress"}
	}
	next := c.Configuration
	next.Members = slices.Clone(c.Members)
	for i := range next.Members {
		m, _ := Configuration{Members: named}.Member(next.Members[i].ID)
		next.Members[i].Name = m.Name
	}
	if err := cmp.Or(next.checkNames(), next.checkLabelSizes()); err != nil {
		return &ChangeError{Reason: ChangeInvalid, Detail: err.Error()}
	}
	if !next.equal(c.Configuration) {
		r.appendConfiguration(next)
	}
	return nil
}

// hasUnrecordedLabels reports whether Config.Labels adds anything to the configuration in force.
func (r *Raft) hasUnrecordedLabels() bool {
	c := r.members.inForce()
	return len(r.config.Labels) > 0 && !c.equal(c.WithLabels(r.config.Labels))
}

// recordLabels writes Config.Labels into the configuration. Like recordIncarnations it keeps Configuration.Change, so
// that no caller's change becomes stale. Like a change, it waits for the term's first commit.
func (r *Raft) recordLabels() {
	c := r.members.inForce()
	//mutant:false 2 labels-recorded-while-joint
	//mutant:false 3 labels-recorded-before-first-commit
	if len(r.config.Labels) == 0 || c.Joint() || !r.hasCommittedInTerm() {
		return
	}
	if r.hasUnrecordedLabels() {
		r.appendConfiguration(c.WithLabels(r.config.Labels))
	}
}
