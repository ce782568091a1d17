package diagnosis

import "github.com/balsa-raft/balsa/internal/base/remedy"

// The alerts BalsaInodesLow and BalsaInodesExhausted have the same thresholds.
const (
	// neededInodes is enough for the files of a flush, a snapshot and a new WAL segment.
	neededInodes = 16
	// A file system is low on inodes below 1/lowInodesShare of them, unless that is more than ampleInodes.
	lowInodesShare, ampleInodes = 10, 100_000
)

// Inodes counts the inodes of the file system of Dir. Total is 0 if that reports no limit.
type Inodes struct {
	Dir   string `json:"dir,omitzero"`
	Total int64  `json:"total"`
	Free  int64  `json:"free"`
}

// AreLow reports whether an operator should free some.
func (n Inodes) AreLow() bool {
	return n.AreExhausted() || n.Free < min(n.Total/lowInodesShare, ampleInodes)
}

// AreExhausted reports whether the member may fail to create its next files.
func (n Inodes) AreExhausted() bool { return n.Total > 0 && n.Free < neededInodes }

// AreScarcerThan reports whether n needs attention before other.
func (n Inodes) AreScarcerThan(other Inodes) bool {
	if n.AreLow() != other.AreLow() {
		return n.AreLow()
	}
	return n.Total > 0 && (other.Total == 0 || n.Free < other.Free)
}

func (n Inodes) String() string {
	return sprintf("the file system of %s has %d of %d inodes free", n.Dir, n.Free, n.Total)
}

const freeInodesAdvice = "Delete other programs' files from that file system, or grow it. Each file takes one " +
	"inode, whatever its size."

func checkInodes(c *cluster) (found []Finding) {
	for _, m := range c.filter((*member).runs) {
		n := m.seen.Report.Disk.Inodes
		if !n.AreLow() {
			continue
		}
		f := Finding{
			Severity: Warning, Members: []string{m.title}, Evidence: []string{"on " + m.title + ", " + n.String()},
			Problem:  sprintf("The disk of %s is low on inodes. The member stops when none is left.", m.title),
			advice:   remedy.Do(remedy.FreeSpace, freeInodesAdvice),
			commands: remedy.Args{Dir: n.Dir, Hosts: []string{m.title}}.Run(remedy.ShowFreeInodes),
		}
		if n.AreExhausted() {
			f.Severity = m.outageSeverity()
			f.Problem = sprintf("The disk of %s is out of inodes, so the member is about to stop.", m.title)
		}
		found = append(found, f)
	}
	return found
}
