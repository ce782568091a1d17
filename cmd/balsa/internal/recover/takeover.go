package recover

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/vfs"
)

// keepSiteHint is for a plan that fences servers which a takeover would keep.
func keepSiteHint(p *recovery.Plan) string {
	if p.IsTakeover() || len(p.Reports) == 1 || p.Chosen().Store == nil {
		return ""
	}
	return "\nWith --keep-site, all survivors become voters instead, and start with unchanged settings.\n"
}

func printTakeover(a *cli.App, p *recovery.Plan, member recovery.ID, dir string) {
	chosen, join := p.Member(p.Survivor).Label(), "--join "+shell.Quote(voterURLs(p))
	switch {
	case member == p.Survivor:
		fmt.Fprintf(a.Stdout, "%s is now a member of cluster %v, and has %s.\n", chosen, p.NewCluster, keptData(p))
	case p.Rejoins(member):
		fmt.Fprintf(a.Stdout, "%s is now a member of cluster %v, and gets its data from %s.\n",
			p.Member(member).Label(), p.NewCluster, chosen)
	default:
		fmt.Fprintf(a.Stdout, "%s is fenced, because %s does not list its member. It keeps its data.\nTo add it as a "+
			"replica, start it with --replica --auto-replace %s\n", dir, chosen, join)
		return
	}
	memberDir, _ := datadir.Find(vfs.OS(), dir) // the plan is applied, so the next steps must be printed anyway
	fmt.Fprintf(a.Stdout, "Its old files are in %s.\n\n", filepath.Join(memberDir, offline.OldFiles(p)))
	abort := a.Program + " recover abort " + shell.Path(datadir.AppliedPlanPath(memberDir)) + " " + shell.Path(dir)
	steps := []string{
		"Apply the plan on any survivor that still lacks it.",
		fmt.Sprintf("Start each of %s that is not running yet, with unchanged settings, in any order. The others wait "+
			"until %s runs.%s", p.VoterNames(), chosen, backupHint(p)),
		checkStep(a, p),
	}
	if p.IsRehearsal() {
		end := shell.Step("End the rehearsal on each host: stop its member, run this, and start it again", abort)
		fmt.Fprintln(a.Stdout, shell.Steps(append(steps, end)...))
		return
	}
	rejoin := "To bring a lost member back as a replica, start it with --replica --auto-replace " + join + " in " +
		"place of --initial-cluster. It keeps its old files. " + condition.JoinLogin + "."
	fmt.Fprintln(a.Stdout, shell.Steps(append(steps, rejoin)...))
	if member == p.Survivor {
		fmt.Fprintf(a.Stdout, "\nUntil %s has started, this undoes the plan on this host:\n  %s\n", chosen, abort)
	}
}

func voterURLs(p *recovery.Plan) string {
	var urls []string
	for _, id := range p.Voters {
		urls = append(urls, p.Member(id).ClientURLs...)
	}
	return cmp.Or(strings.Join(urls, ","), "CLIENT-URL")
}
