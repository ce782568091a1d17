package recovery

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/balsa-raft/balsa/internal/base/escape"
)

// Describe says what happens to each member, and what is lost or uncertain. As a String method it would be linked into
// the playground, which never calls it.
func (p *Plan) Describe() string {
	var b strings.Builder
	if p.IsRehearsal() {
		fmt.Fprint(&b, "This is a rehearsal. Its cluster accepts no writes, uploads nothing, and fences nobody. "+
			"It serves outdated data, so keep clients away from it. A real takeover would do this:\n\n")
	}
	fmt.Fprintf(&b, "Cluster %v is replaced by cluster %v, with the data of %s.\n\n",
		p.Chosen().Cluster, p.NewCluster, p.source())
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "MEMBER\tADDRESS\tACTION\tDATA")
	for _, r := range p.Reports {
		action := "fence"
		if r.Member == p.Survivor {
			action = "keep"
		} else if p.Rejoins(r.Member) {
			action = "rejoin"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%v\n", p.label(r.Member), escape.Line(p.Member(r.Member).Address), action, r)
	}
	for _, id := range p.Dead {
		fmt.Fprintf(table, "%s\t%s\tremove\tdeclared dead\n", p.label(id), escape.Line(p.Member(id).Address))
	}
	table.Flush()
	if p.IsTakeover() {
		fmt.Fprintf(&b, "\nThe voters will be %s. Each keeps its settings and its old files.\n", p.VoterNames())
	}
	section := func(title string, lines []string) {
		if len(lines) > 0 {
			fmt.Fprintf(&b, "\n%s:\n  %s\n", title, strings.Join(lines, "\n  "))
		}
	}
	section("Lost", p.lost())
	section("Uncertain", p.uncertain())
	if p.Chosen().Store == nil {
		return b.String()
	}
	fmt.Fprintf(&b, "\nThe new cluster raises the revision from %d to above all earlier ones, and compacts those.\n",
		p.KeptRevision())
	if p.Revision > p.KeptRevision() {
		fmt.Fprintf(&b, "Its first revision is at least %d.\n", p.Revision)
	}
	if p.EndsLeases() {
		fmt.Fprintln(&b, "The existing leases cannot be renewed, and their keys expire after their TTL.")
	}
	return b.String()
}

// EndsLeases reports whether the leases of a server's old cluster end.
func (p *Plan) EndsLeases() bool {
	// The original of a copy may have gone on, with a quorum that the reports seem to rule out.
	mayBeCopy := func(r Report) bool { return r.Store != nil && r.Store.MayBeCopy }
	return !p.KeepLeases && (p.MayLoseWrites() || slices.ContainsFunc(p.Reports, mayBeCopy))
}

// MayLoseWrites reports whether the new cluster may lack a write that the old one has acknowledged.
func (p *Plan) MayLoseWrites() bool {
	isMarked := func(r Report) bool { return r.Stopped || r.Fenced || r.Diverged }
	// If the survivors' logs end before the archive, the reasoning about their quorum does not hold.
	isInDoubt := p.TakesArchive() || slices.ContainsFunc(p.Reports, isMarked)
	return isInDoubt || len(p.lost()) > 0 || slices.ContainsFunc(p.Chosen().Groups, p.hasLostQuorum)
}

// hasLostQuorum reports whether the members without an intact report may have committed entries by themselves.
func (p *Plan) hasLostQuorum(g Group) bool {
	history, chosen := p.history(), p.Chosen().record()
	return g.mayHaveCommitted(func(id ID) bool {
		return !slices.ContainsFunc(history, func(r Report) bool {
			return r.Member == id && !r.Corrupt && r.agreesWith(chosen)
		})
	})
}

// prefix names a multi-raft group at the start of a line. The low 48 bits of its ID are the application's.
func (g Group) prefix() string {
	switch {
	case g.ID == ^ID(0):
		return "List of hosts: "
	case g.ID>>48 == 0:
		return ""
	}
	return fmt.Sprintf("Group %d: ", uint64(g.ID)&(1<<48-1))
}

func (p *Plan) lost() (lines []string) {
	if !p.TakesArchive() {
		lines = slices.Clone(p.Chosen().unreadable())
	}
	for _, id := range p.Foreign {
		lines = append(lines, fmt.Sprintf("All writes that only %s has: its directory is from another bootstrap.",
			p.label(id)))
	}
	for _, r := range p.history() {
		for _, g := range r.Groups {
			switch kept := p.keptEnd(g.ID); {
			case p.takesSuccessor(): // its indexes are those of another log
			case g.Last.Compare(kept) > 0 && kept.Index == 0:
				lines = append(lines, fmt.Sprintf("%sAll of its state. %s has a replica.",
					g.prefix(), p.label(r.Member)))
			case g.Last.Compare(kept) > 0:
				lines = append(lines, fmt.Sprintf("%sThe newer entries of %s, up to %v.",
					g.prefix(), p.label(r.Member), g.Last))
			case g.Promised.Compare(kept) > 0:
				lines = append(lines, fmt.Sprintf("%sThe entries after index %d, which %s has lost to corruption.",
					g.prefix(), kept.Index, p.label(r.Member)))
			}
		}
	}
	return lines
}

func (p *Plan) uncertain() (lines []string) {
	for _, g := range p.Chosen().Groups {
		if p.hasLostQuorum(g) {
			lines = append(lines, fmt.Sprintf("%sThe lost members were a quorum. Any writes that they committed after "+
				"index %d are lost.", g.prefix(), p.keptEnd(g.ID).Index))
			lines = append(lines, p.takeoverRisks()...)
		}
		if g.Committed < g.Last.Index && !p.TakesArchive() {
			lines = append(lines, fmt.Sprintf("%sEntries %d to %d are kept. The last of them may be writes that were "+
				"never acknowledged.", g.prefix(), g.Committed+1, g.Last.Index))
		}
	}
	if slices.ContainsFunc(p.Reports, func(r Report) bool { return r.Stopped }) {
		lines = append(lines, "A disk was reverted. Any writes that are newer than all of these directories are lost.")
	}
	if slices.ContainsFunc(p.Reports, func(r Report) bool { return r.Fenced }) {
		lines = append(lines, "An earlier plan was applied. If its cluster has started, it has newer data: join it "+
			"instead.")
	}
	return lines
}
