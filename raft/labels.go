package raft

import (
	"fmt"
	"slices"
)

// Labels are Member.Name and Member.Data. 0.1.0 and 0.2.0 cannot decode a configuration with labels, so a leader
// appends the first one only when every member with data is known to run a later release, because it reports on its
// state machine. An old server that is added afterwards rejects the entry, so it never catches up and is never
// promoted.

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

// mayNotReadLabels returns the members whose support for labels is unconfirmed. They block the first labels.
func (r *Raft) mayNotReadLabels() []NodeID {
	c := r.members.inForce()
	if c.labeled() {
		return nil
	}
	return c.ids(func(m Member) bool {
		p := r.peer(m.ID)
		if p == nil || p.machine.reports {
			return false
		}
		// An initial voter may be running, and only slower than the quorum.
		awaited := m.Suffrage == Voter && r.ticks-r.ledSince < uint64(r.config.ElectionTicks)
		hasData := m.Incarnation != 0 || r.incarnationOf(m.ID) != 0
		return p.heard || hasData || awaited
	})
}

// rejectLabels returns the error for a change with labels, or nil if all members support labels.
func (r *Raft) rejectLabels(change uint64) *ChangeError {
	unconfirmed := r.mayNotReadLabels()
	if len(unconfirmed) == 0 {
		return nil
	}
	var old, silent []NodeID
	for _, id := range unconfirmed {
		if p := r.peer(id); p.matchIndex > 0 {
			old = append(old, id)
		} else if !p.heardWithin(r.ticks, r.config.ElectionTicks) {
			silent = append(silent, id)
		}
	}
	e := &ChangeError{ID: change, Reason: ChangeBusy, Detail: "waiting for " + idList(unconfirmed)}
	if len(old) > 0 {
		e.Reason, e.Detail = ChangeInvalid, "upgrade "+idList(old)
	} else if len(silent) > 0 {
		e.Reason, e.Detail, e.Unreachable = ChangeUnreachable, "start or remove "+idList(silent), silent
	}
	e.Detail = "member names and data need a release after 0.2.0 on every member: " + e.Detail
	return e
}

// hasUnrecordedLabels reports whether Config.Labels adds anything to the configuration in force.
func (r *Raft) hasUnrecordedLabels() bool {
	c := r.members.inForce()
	return len(r.config.Labels) > 0 && !c.equal(c.WithLabels(r.config.Labels))
}

// recordLabels writes Config.Labels into the configuration. Like recordIncarnations it keeps Configuration.Change, so
// that no caller's change becomes stale. It waits for the term's first commit: until then too few members may have
// responded.
func (r *Raft) recordLabels() {
	c := r.members.inForce()
	//mutant:false 2 labels-recorded-while-joint
	//mutant:false 3 labels-recorded-before-first-commit
	if len(r.config.Labels) == 0 || c.Joint() || !r.hasCommittedInTerm() {
		return
	}
	if len(r.mayNotReadLabels()) == 0 && r.hasUnrecordedLabels() {
		r.appendConfiguration(c.WithLabels(r.config.Labels))
	}
}
