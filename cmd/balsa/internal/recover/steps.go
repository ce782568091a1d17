package recover

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/survivors"
	"github.com/balsa-raft/balsa/vfs"
)

// printApplied prints no server command. A data directory does not record the settings for TLS and authentication,
// so such a command would turn them off.
func printApplied(a *cli.App, p *recovery.Plan, member recovery.ID, dir string) {
	self, store := p.Member(p.Survivor), p.Chosen().Store
	if p.IsTakeover() {
		printTakeover(a, p, member, dir)
		return
	}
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
	memberDir, _ := datadir.Find(vfs.OS(), dir) // the plan is applied, so the next steps must be printed anyway
	fmt.Fprintf(a.Stdout, "It has %s. Its old files are in %s.\n\n", keptData(p),
		filepath.Join(memberDir, offline.OldFiles(p)))
	fmt.Fprintln(a.Stdout, shell.Steps(
		"Start "+self.Label()+" as its usual user, and with its usual configuration, which has its settings for TLS."+
			backupHint(p),
		emptyStep(p),
		joinStep(a, p, self.ClientURLs),
		checkStep(a, p)))
}

// backupHint returns a sentence, after a space, unless the old cluster had no archive.
func backupHint(p *recovery.Plan) string {
	url := cmp.Or(survivors.RecordedArchives(p.Reports, p.Survivor)...)
	if url == recovery.UnknownBackupURL {
		url = "URL"
	}
	if url == "" || p.IsRehearsal() {
		return ""
	}
	return " The new cluster does not inherit the archive: unless the settings have it, add --backup-url " +
		shell.Quote(url) + "."
}

func checkStep(a *cli.App, p *recovery.Plan) string {
	urls := shell.Quote(cmp.Or(strings.Join(p.Member(p.Survivor).ClientURLs, ","), "CLIENT-URL"))
	check, commands := "Check the cluster", []string{a.Program + " status --endpoints " + urls}
	if !p.IsRehearsal() {
		check += ", and take a backup"
		commands = []string{
			a.Program + " doctor --endpoints " + urls, a.Program + " snapshot save recovered.db --endpoints " + urls,
		}
	}
	if p.Chosen().Store.Auth || strings.Contains(urls, "s://") {
		check += ", with the TLS flags and --user that its clients need"
	}
	return shell.Step(check, commands...)
}

// identityFlag returns the flag that the apply on a member needs to read the archive, if any.
func identityFlag(p *recovery.Plan, id recovery.ID) string {
	if id == p.Survivor && p.TakesArchive() && p.Archive.Encrypted {
		return " --identity KEY-FILE"
	}
	return ""
}

// onMember returns the comment that says where to run a command. Names alone need not be unique.
func onMember(p *recovery.Plan, id recovery.ID) string {
	return shell.Comment(fmt.Sprintf("on %s (member %x)", cmp.Or(p.Member(id).Name, "its host"), uint64(id)))
}

// emptyStep leaves each fenced directory in place, because it has the right owner, and may be a mount point.
func emptyStep(p *recovery.Plan) string {
	var commands []string
	for _, r := range p.Reports {
		if r.Member != p.Survivor {
			commands = append(commands, moveCommand(r.Dir, offline.OldFiles(p))+onMember(p, r.Member))
		}
	}
	if len(commands) == 0 {
		return ""
	}
	return shell.Step("Move the data of the other survivors aside, as the server's user", commands...)
}

// moveCommand moves a member's files to a subdirectory of dir. A sibling directory could be on another volume, or
// vanish with a container. Certificates and configuration files stay, or the member could not start as usual. So does
// the WAL's directory, which may be a mount point or a link to another disk.
func moveCommand(dir, name string) string {
	files := append(datadir.Entries(), datadir.EtcdDir, datadir.EtcdFilesDir, datadir.Restore.Work,
		datadir.SnapDir, datadir.StampName, datadir.WALDir+"/"+datadir.WALPlaceholderName)
	files[slices.Index(files, datadir.WALDir)] = datadir.Segments
	// These are the snapshots and checkpoints of the server's group. An operator's backups may be beside them.
	files[slices.Index(files, datadir.SnapshotsDir)] = datadir.SnapshotsDir + "/????-0000000000000001-*"
	const format = `(cd %s && mkdir -m 700 %s %[2]s/%s %[2]s/%[4]s && ` +
		`for f in %s; do [ ! -e $f ] || mv $f %[2]s/$f || exit; done)`
	return fmt.Sprintf(format, shell.Path(dir), name, datadir.WALDir, datadir.SnapshotsDir, strings.Join(files, " "))
}

func joinStep(a *cli.App, p *recovery.Plan, urls []string) string {
	var names []string
	for _, m := range p.Others() {
		names = append(names, m.Label())
	}
	if len(names) == 0 {
		return ""
	}
	step := fmt.Sprintf("Start each other member (%s) as its usual user, with its usual configuration, and with %s. "+
		"If the client URL of %s has changed, use the new one. A member that was declared dead needs an empty data "+
		"directory that its user owns. If its configuration is lost, copy that of %[3]s, and change the name, the "+
		"URLs and the certificates.", strings.Join(names, ", "), a.Advise(condition.JoinFlags(strings.Join(urls, ","))),
		p.Member(p.Survivor).Label())
	if p.Chosen().Store.Auth {
		step += " " + condition.JoinLogin + "." // a data directory does not show whether its peer certificate has a CA
	}
	return step + " For later starts, list all other members in --join."
}

// keptData describes the state of the new cluster.
func keptData(p *recovery.Plan) string {
	if p.TakesArchive() { // it may have grown since the plan was made
		return fmt.Sprintf("the archive's keys, at revision %d or later", p.Revision)
	}
	return fmt.Sprintf("%s at revision %d", cli.Counted(p.Chosen().Store.Keys, "key"), p.Revision)
}
