package newmember

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serverflags"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/offline/manualrestore"
	"github.com/balsa-raft/balsa/vfs"
)

// PrintRestored says what the data directory has.
func (m *Member) PrintRestored(r manualrestore.Restored) {
	out := m.app.Stdout
	content := offlinecli.DescribeContent(r.Keys, r.Leases, r.Revision)
	cli.Linef(out, "%s has %s, restored and verified.", m.Config.Dir, content)
	if !m.Options.IsExactCopy {
		fmt.Fprintln(out, "When the cluster starts, it raises the revision above all earlier ones, and compacts those.")
		if r.Leases > 0 && !m.Options.KeepLeases {
			fmt.Fprintln(out, "The leases cannot be renewed, and their keys expire after their TTL.")
		}
		if r.MayReuseRevisions() {
			m.Env.Warnf("the archive has revision %d, which clients may have seen. Unless this member belongs to "+
				"that cluster, restore again without --bump-revision.", r.ArchivedRevision)
		}
	}
	if m.Options.Drill {
		fmt.Fprintln(out, "This cluster is for a drill: it never uploads to an archive.")
	}
}

// SameStateFlags returns the flags with which other members get the state of this one.
func (m *Member) SameStateFlags(r manualrestore.Restored) (flags []string) {
	switch {
	case m.Options.IsExactCopy:
		flags = append(flags, "--exact-copy")
	case r.Raised > 0:
		flags = append(flags, fmt.Sprintf("--bump-revision %d", r.Raised))
	}
	if m.Options.KeepLeases {
		flags = append(flags, "--keep-leases")
	}
	switch {
	case m.Options.WithoutUsers:
		flags = append(flags, "--without-users")
	case m.Options.UsersFrom != "":
		flags = append(flags, "--users-from "+string(m.Options.UsersFrom))
	}
	return flags
}

// PrintNextSteps prints how to start the cluster. same says how the other members get the same state.
func (m *Member) PrintNextSteps(cmd *cobra.Command, r manualrestore.Restored, same remedy.Remedy) {
	a, name := m.app, m.Settings.Name
	if !r.RequiresLogin {
		fmt.Fprintln(a.Stdout, "Authentication is disabled in the restored data, so the cluster needs no login.")
	}
	words := append([]string{a.Program, "server"}, serverflags.ServerFlags(cmd)...)
	if urls := m.Settings.MissingListenPeerURLs(); urls != "" {
		words = append(words, "--listen-peer-urls", cli.Quote(urls))
	}
	var chown string
	if os.Geteuid() == 0 {
		chown = shell.Step("If the server does not run as root, give the directory to its user",
			chownCommand(m.Config.Dir))
	}
	start := shell.Step("Start it as its usual user, with its usual configuration. This command has only the settings "+
		"that the restore was given, so add any others for client URLs, TLS and backups", strings.Join(words, " "))
	if len(m.Config.Members) == 1 {
		fmt.Fprintln(a.Stdout, shell.Steps(chown, start,
			escape.Line(name)+" is the only member of the new cluster: other members must join it, "+
				"not restore."))
		return
	}
	var others []string
	for _, listed := range m.Settings.InitialCluster {
		if listed.Name != name {
			others = append(others, listed.Name)
		}
	}
	restoreOthers := fmt.Sprintf("Restore %s %s first, unless you already have. Each must report cluster %x, as %s "+
		"does, or the others reject it.",
		strings.Join(others, " and "), a.Advise(same), r.Cluster, name)
	fmt.Fprintln(a.Stdout, shell.Steps(escape.Line(restoreOthers), chown, start))
}

// chownCommand also names the targets of symbolic links, which "chown -R" does not follow.
func chownCommand(dir string) string {
	command := "chown -R USER: " + shell.Path(dir)
	memberDir, _ := datadir.Find(vfs.OS(), dir) // after an error, the command still covers dir
	for _, name := range datadir.Volumes() {
		link := filepath.Join(memberDir, name)
		if _, notLink := os.Readlink(link); notLink != nil {
			continue
		}
		if target, err := filepath.EvalSymlinks(link); err == nil {
			command += " " + shell.Path(target)
		}
	}
	return command
}
