package startup

import (
	"slices"
	"time"
)

// The rule for starting an empty directory as an initial member (ADR 49). A majority of empty members proves nothing:
// they may have lost their disks, while a member with the data is down. internal/dev/models/bootstrap.pml is the model.

// StartSkew is how far apart the members of a new cluster usually start. For that long a wait is no warning.
const StartSkew = 10 * time.Second

// Report is what an empty server has learned about another initial member. A member that lists the server with another
// data directory, or not at all, has ended the start before this rule applies.
type Report int

// The reports.
const (
	NoReport Report = iota // it is unreachable, or does not rule out that the cluster has data
	NoLog                  // it is empty and MayConfirm, or it runs and has no log yet
	HasLog                 // it runs with a log, which records no data directory for this server
)

// Evidence is what an empty server knows about an earlier bootstrap of its cluster. The zero value of each field
// prevents a bootstrap.
type Evidence struct {
	Others         []Report // one for each other initial member
	IsArchiveEmpty bool     // the server has no backup archive, or has read it and found nothing
}

// NeedsArchive reports whether IsArchiveEmpty matters. Once a member has a log, the backups may be that member's.
func (e Evidence) NeedsArchive() bool { return !slices.Contains(e.Others, HasLog) }

// MayConfirm reports whether the server may report to the others that it knows of no data. They may not see its
// archive.
func (e Evidence) MayConfirm() bool {
	//mutant:true bootstrap-ignores-the-archive
	return e.IsArchiveEmpty || !e.NeedsArchive()
}

// MayBootstrap reports whether the server may start as an initial member.
//
// That needs every other member, unless a majority of all members has a log. If this server had committed an entry
// with a directory that it has lost, one of that majority would have the entry.
func (e Evidence) MayBootstrap() bool {
	logs := 0
	for _, r := range e.Others {
		if r == HasLog {
			logs++
		}
	}
	isLate := logs > (len(e.Others)+1)/2
	isUnanimous := !slices.Contains(e.Others, NoReport)
	//mutant:true 2 majority-bootstraps
	return e.MayConfirm() && (isUnanimous || isLate)
}
