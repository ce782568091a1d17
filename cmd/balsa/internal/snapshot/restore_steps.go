package snapshot

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serverflags"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// printNextSteps prints how to start the cluster. same says how the other members get the same state.
func (r Restored) printNextSteps(a *cli.App, cmd *cobra.Command, same remedy.Remedy) {
	if !r.RequiresLogin {
		fmt.Fprintln(a.Stdout, "Authentication is disabled in the restored data, so the cluster needs no login.")
	}
	member := r.member
	words := append([]string{a.Program, "server"}, serverflags.ServerFlags(cmd)...)
	if member.missingListenPeerURLs != "" {
		words = append(words, "--listen-peer-urls", cli.Quote(member.missingListenPeerURLs))
	}
	var chown string
	if os.Geteuid() == 0 {
		chown = shell.Step("If the server does not run as root, give the directory to its user", chownCommand(r.Dir))
	}
	start := shell.Step("Start it as its usual user, with its usual configuration. This command has only the settings "+
		"that the restore was given, so add any others for client URLs, TLS and backups", strings.Join(words, " "))
	if len(member.config.Members) == 1 {
		fmt.Fprintln(a.Stdout, shell.Steps(chown, start,
			escape.Line(member.name)+" is the only member of the new cluster: other members must join it, "+
				"not restore."))
		return
	}
	restoreOthers := fmt.Sprintf("Restore %s %s first, unless you already have. Each must report cluster %x, as %s "+
		"does, or the others reject it.",
		strings.Join(member.otherNames, " and "), a.Advise(same), r.Cluster, member.name)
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
