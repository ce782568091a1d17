package e2e

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/root"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/script"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// TestCLIReference: docs/reference/cli.md matches the commands. With -update the test rewrites the page.
func TestCLIReference(t *testing.T) {
	proctest.RequireRepository(t)
	script.Generated(t, "../../../docs/reference/cli.md", "go test ./cmd/balsa/e2e -run TestCLIReference -update",
		exitCodes()+commands())
}

func exitCodes() string {
	var b strings.Builder
	b.WriteString("## Exit codes\n\n| code | meaning | conditions of a server |\n|---|---|---|\n")
	for _, c := range []struct {
		code    int
		meaning string
	}{
		{cli.ExitOK, "success"},
		{cli.ExitFailure, "the cluster rejected the request, or something else failed"},
		{cli.ExitConnect, "no server was reachable"},
		{cli.ExitInput, "invalid flag, argument, setting or input"},
		{cli.ExitCanceled, "the server canceled a watch, for example because its start revision was compacted"},
		{cli.ExitRemoved, "the member is no longer part of the cluster, or its recovery has not finished"},
		{cli.ExitReplaced, "the data directory is not the one that the cluster knows"},
		{cli.ExitCorrupt, "the data is corrupt, or has diverged; also of `balsa data`"},
	} {
		var names []string
		for _, kind := range condition.WithExitCode(c.code) {
			names = append(names, "`"+string(kind)+"`")
		}
		fmt.Fprintf(&b, "| %d | %s | %s |\n", c.code, c.meaning, strings.Join(names, ", "))
	}
	b.WriteString("\nFor the codes from 20 on, see [A member has stopped](../operate/member-stopped.md).\n" +
		"`balsa lock NAME COMMAND` exits with the code of COMMAND.\n")
	return b.String()
}

const clientFlags = `
## Client flags

Every command that connects to a cluster takes these flags, before or after its name. Each can also be set in the
environment, as 'BALSA_ENDPOINTS' or 'ETCDCTL_ENDPOINTS' and so on. A flag overrides 'BALSA_', which overrides
'ETCDCTL_'.
`

func commands() string {
	var b strings.Builder
	b.WriteString(strings.ReplaceAll(clientFlags, "'", "`"))
	a, shared := clitest.NewApp(nil), &cobra.Command{}
	client.AddFlags(a, shared, &client.Client{})
	writeFlags(&b, flagRows(shared))
	top := root.Command(a)
	for _, g := range append(top.Groups(), &cobra.Group{Title: "Other commands"}) {
		fmt.Fprintf(&b, "\n## %s\n", strings.TrimSuffix(g.Title, ":"))
		for _, cmd := range top.Commands() {
			if cmd.GroupID == g.ID {
				writeCommand(&b, cmd, flagRows(shared), nil)
			}
		}
	}
	return b.String()
}

// writeCommand writes a command and its subcommands. It omits the shared flags, and those of the parent.
func writeCommand(b *strings.Builder, cmd *cobra.Command, shared, parent []string) {
	level := "###"
	if cmd.Parent().HasParent() {
		level = "####"
	}
	fmt.Fprintf(b, "\n%s `%s %s`\n", level, cmd.Parent().CommandPath(), cmd.Use)
	long, _, hasFaults := strings.Cut(cmp.Or(cmd.Long, cmd.Short+"."), "\n\nFaults, for ")
	if hasFaults {
		long += " `--help` lists the names of the faults."
	}
	paragraphs := strings.Split(long, "\n\n")
	if cmd.Example != "" {
		paragraphs = append(paragraphs, cmd.Example)
	}
	if len(cmd.Aliases) > 0 {
		paragraphs[0] += " Alias: `" + strings.Join(cmd.Aliases, "`, `") + "`."
	}
	var text strings.Builder
	for _, p := range paragraphs {
		text.WriteString(markdown(p))
	}
	b.WriteString(strings.ReplaceAll(text.String(), "```\n\n```text\n", "\n")) // an example with empty lines
	rows := slices.DeleteFunc(flagRows(cmd), func(row string) bool { return slices.Contains(shared, row) })
	own := slices.DeleteFunc(slices.Clone(rows), func(row string) bool { return slices.Contains(parent, row) })
	if len(own) < len(rows) {
		fmt.Fprintf(b, "\nIt shares flags with `%s`.\n", cmd.Parent().CommandPath())
	}
	if cmd.Name() != "server" {
		writeFlags(b, own)
	}
	for _, sub := range cmd.Commands() {
		writeCommand(b, sub, shared, rows)
	}
}

// markdown converts a paragraph of help text: prose, then indented lines, either of which may be missing.
func markdown(paragraph string) (out string) {
	prose, block, _ := strings.Cut("\n"+paragraph, "\n  ")
	line := ""
	for _, word := range strings.Fields(prose) {
		if line != "" && len(line)+1+len(word) > 120 {
			out, line = out+"\n"+line, ""
		}
		line = strings.TrimPrefix(line+" "+word, " ")
	}
	if line != "" {
		out += "\n" + line + "\n"
	}
	if block != "" {
		out += "\n```text\n" + strings.ReplaceAll(cli.WrapHelp("  "+block), "\n  ", "\n")[2:] + "\n```\n"
	}
	return out
}

func flagRows(cmd *cobra.Command) (rows []string) {
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		name, value := "`--"+f.Name+"`", "`"+strings.Trim(f.DefValue, "[]")+"`"
		if f.Shorthand != "" {
			name += ", `-" + f.Shorthand + "`"
		}
		switch {
		case f.Name == "parallel":
			value = "number of CPUs"
		case slices.Contains([]string{"``", "`0`", "`0s`", "`false`"}, value):
			value = ""
		}
		_, usage := pflag.UnquoteUsage(f)
		rows = append(rows, fmt.Sprintf("| %s | %s | %s |\n", name, value, usage))
	})
	return rows
}

func writeFlags(b *strings.Builder, rows []string) {
	if len(rows) > 0 {
		b.WriteString("\n| flag | default | description |\n|---|---|---|\n" + strings.Join(rows, ""))
	}
}
