package snapshot

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/encoding/shell"
	"github.com/balsa-raft/balsa/internal/lifecycle/offline"
	"github.com/balsa-raft/balsa/internal/lifecycle/recovery"
)

// printApplied prints no server command. A data directory does not record the settings for TLS, authentication and
// backups, so such a command would turn them off.
func printApplied(a *cli.App, p *recovery.Plan, member recovery.ID, dir string) {
	self, store := p.Member(p.Survivor), p.Chosen().Store
	if member != p.Survivor {
		fmt.Fprintf(a.Stdout, "%s is fenced: it keeps its data, but no longer starts.\nApply the plan on the other "+
			"survivors, and last on %s, which prints how to rejoin.\n", dir, self.Label())
		return
	}
	fmt.Fprintf(a.Stdout, "%s is now the only member of cluster %v.\n", self.Label(), p.NewCluster)
	if store == nil {
		fmt.Fprintln(a.Stdout, shell.Steps("Start the application as before.",
			fmt.Sprintf("Add the other members, with empty data directories and Config.Join = 0x%v.", p.NewCluster)))
		return
	}
	fmt.Fprintf(a.Stdout, "It has %s at revision %d. Its old files are in %s.\n\n", counted(store.Keys, "key"),
		p.Revision, filepath.Join(dir, offline.OldFiles(p)))
	urls := shell.Quote(cmp.Or(strings.Join(self.ClientURLs, ","), "CLIENT-URL"))
	check := "Check the cluster, and take a backup"
	if store.Auth || strings.Contains(urls, "s://") {
		check += ", with the TLS flags and --user that its clients need"
	}
	fmt.Fprintln(a.Stdout, shell.Steps(
		"Start "+self.Label()+" as its usual user, and with its usual configuration, which has its settings for TLS "+
			"and backups.",
		emptyStep(p),
		joinStep(p, urls),
		shell.Step(check, a.Program+" doctor --endpoints "+urls,
			a.Program+" snapshot save recovered.db --endpoints "+urls)))
}

// emptyStep moves the contents of each fenced directory. The directory itself has the right owner, and may be a mount
// point.
func emptyStep(p *recovery.Plan) string {
	var commands []string
	for _, r := range p.Reports {
		if r.Member != p.Survivor {
			comment := shell.Comment("on " + p.Member(r.Member).Label())
			commands = append(commands, moveCommand(r.Dir, offline.OldFiles(p))+comment)
		}
	}
	if len(commands) == 0 {
		return ""
	}
	return shell.Step("Move the data of the other survivors aside", commands...)
}

// moveCommand moves the contents of dir to a subdirectory, whose name starts with "before-". A sibling directory could
// be on another volume, or vanish with a container.
func moveCommand(dir, name string) string {
	const format = "mkdir -m 700 %s && find %s/* -prune ! -name 'before-*' ! -name lost+found -exec mv {} %[1]s ';'"
	return fmt.Sprintf(format, shell.Path(filepath.Join(dir, name)), shell.Path(dir))
}

func joinStep(p *recovery.Plan, urls string) string {
	var names []string
	for _, m := range p.Others() {
		names = append(names, m.Label())
	}
	if len(names) == 0 {
		return ""
	}
	step := fmt.Sprintf("Start each other member (%s) with an empty data directory, its usual configuration, and with "+
		"--join %s in place of --initial-cluster. If its configuration is lost, copy that of %s, and change the name, "+
		"the URLs and the certificates.", strings.Join(names, ", "), urls, p.Member(p.Survivor).Label())
	if p.Chosen().Store.Auth {
		step += " Authentication is on: set BALSA_USER and BALSA_PASSWORD to a user with the root role."
	}
	return step
}
