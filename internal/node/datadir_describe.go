package node

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

func (f DataDirInfo) String() string { return strings.Join(f.lines(), "\n") }

func (f DataDirInfo) lines() []string {
	if f.Groups != nil {
		return f.hostLines()
	}
	lines := []string{fmt.Sprintf("%s is the data directory of member %x of cluster %x.",
		f.Dir, uint64(f.Member), f.Cluster)}
	if f.LastIndex == 0 {
		return append(lines, "There is nothing in it: its member has never heard from a leader.")
	}
	last := fmt.Sprintf("Its last entry has term %d and index %d.", f.LastTerm, f.LastIndex)
	if !f.Written.IsZero() {
		last += fmt.Sprintf(" Its log was last written at %s.", f.Written.UTC().Format(time.DateTime+" MST"))
	}
	lines = append(lines, last, f.committed())
	var others []string
	for _, m := range f.Members {
		if m.ID != f.Member {
			others = append(others, fmt.Sprintf("%x (%s)", uint64(m.ID), m.Address))
		}
	}
	if len(others) == 0 {
		return append(lines, "It knows of no other members.")
	}
	return append(lines,
		"The other members are "+strings.Join(others, ", ")+".",
		"If the quorum is permanently lost, force a new cluster from one survivor: choose the one whose last entry "+
			"has the highest term and, among those, the highest index.",
		"It keeps all its entries. Writes that others acknowledged after its last entry are lost. The other members "+
			"are removed: their servers have to join again, with empty data directories.")
}

// hostLines is lines for the directory of a Host.
func (f DataDirInfo) hostLines() []string {
	first := fmt.Sprintf("%s is the data directory of host %x of cluster %x. Number of groups: %d.",
		f.Dir, uint64(f.Member), f.Cluster, len(f.Groups))
	if !f.Written.IsZero() {
		first += fmt.Sprintf(" Its WAL was last written at %s.", f.Written.UTC().Format(time.DateTime+" MST"))
	}
	lines := []string{first, "List of hosts: " + f.summary()}
	for _, id := range slices.Sorted(maps.Keys(f.Groups)) {
		lines = append(lines, fmt.Sprintf("Group %d: %s", id, f.Groups[id].summary()))
	}
	return append(lines, "Compare surviving hosts group by group: the most up-to-date one has the highest last term "+
		"and, among those, the highest index. A host that is forced to be a new cluster keeps its own entries. What "+
		"only the other hosts have is lost.")
}

// summary describes one group in a line.
func (f DataDirInfo) summary() string {
	s := "no entries"
	if f.LastIndex > 0 {
		s = fmt.Sprintf("last entry at term %d, index %d", f.LastTerm, f.LastIndex)
	}
	if f.SnapshotIndex > 0 {
		s += fmt.Sprintf("; snapshot at term %d, index %d", f.SnapshotTerm, f.SnapshotIndex)
	}
	if f.StateElsewhere {
		s += ", with the state in the state machine's own files"
	}
	var members []string
	for _, m := range f.Members {
		members = append(members, fmt.Sprintf("%x", uint64(m.ID)))
	}
	return s + "; members " + cmp.Or(strings.Join(members, ", "), "unknown") + "."
}

// committed describes how much of the log is known to be committed.
func (f DataDirInfo) committed() string {
	const unknown = "The directory does not record which of the %d entries %s are committed."
	after := f.LastIndex - f.SnapshotIndex
	if f.StateElsewhere {
		return fmt.Sprintf("The entries up to index %d, term %d are committed. Their state is not in the snapshots: "+
			"the state machine keeps it in files of its own, and the member needs "+
			"them. "+unknown, f.SnapshotIndex, f.SnapshotTerm, after, "after these")
	}
	switch {
	case f.SnapshotIndex == 0:
		return "There is no snapshot. " + fmt.Sprintf(unknown, after, "in the log")
	case after == 0:
		return fmt.Sprintf("All entries are committed: they are in the snapshot at index %d, term %d.",
			f.SnapshotIndex, f.SnapshotTerm)
	}
	return fmt.Sprintf("The entries up to index %d, term %d are committed: they are in the newest "+
		"snapshot. "+unknown, f.SnapshotIndex, f.SnapshotTerm, after, "after it")
}
