package undo

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/server/undo"
)

// previewKeysMax is how many keys of each action a preview lists. The rest is only counted, except in a dry run.
const previewKeysMax = 20

func (u *command) isJSON() bool { return u.client.Format == "json" }

// textOutput returns where text goes. With JSON, only a user who is asked to confirm needs it.
func (u *command) textOutput() *bufio.Writer {
	switch {
	case !u.isJSON():
		return bufio.NewWriter(u.app.Stdout)
	case !u.yes && !u.dryRun && u.app.StdinIsTerminal():
		return bufio.NewWriter(u.app.Stderr)
	}
	return bufio.NewWriter(io.Discard)
}

func progressLine(a *cli.App) *cli.ProgressLine {
	if a.IsTerminal(a.Stderr) {
		return &cli.ProgressLine{W: a.Stderr}
	}
	return &cli.ProgressLine{W: io.Discard}
}

func (u *command) printPreview() error {
	w, r := u.textOutput(), &u.Report
	fmt.Fprintf(w, "From revision %d to revision %d", r.PreviewRevision, r.Revision)
	if u.From != "" {
		fmt.Fprint(w, " of the backup")
	}
	if !u.ArchivedAt.IsZero() {
		fmt.Fprintf(w, " (recorded at %s)", undo.FormatTime(u.ArchivedAt))
	} else if !u.Time.IsZero() {
		fmt.Fprintf(w, " (%s)", undo.FormatTime(u.Time))
	}
	fmt.Fprintln(w, ":")
	listed, omitted := map[undo.Action]int{}, int64(0)
	err := u.Changes(func(c *undo.Change) error {
		if listed[c.Action]++; listed[c.Action] > previewKeysMax && !u.dryRun {
			omitted++
			return nil
		}
		return printChange(w, c)
	})
	if omitted > 0 {
		fmt.Fprintf(w, "  and %s more: --dry-run lists all\n", humanize.Comma(omitted))
	}
	fmt.Fprintf(w, "%s to restore, %s to revert, %s to delete, %s skipped, %s unchanged.\n",
		cli.Counted(r.Restore, "key"), humanize.Comma(r.Revert), humanize.Comma(r.Delete), humanize.Comma(r.Skip),
		humanize.Comma(r.Unchanged))
	switch {
	case r.Writes()+r.Skip+r.Unchanged == 0:
		fmt.Fprintf(w, "Nothing to change: no key matches at either revision.%s\n", u.prefixHint())
	case r.Writes() == 0:
		fmt.Fprintln(w, "Nothing to change.")
	case u.dryRun:
		fmt.Fprintln(w, "Dry run: nothing was changed.")
	}
	err = cmp.Or(err, w.Flush())
	for _, text := range r.Warnings {
		cli.Warnf(u.app.Stderr, "%s", text)
	}
	return err
}

func (u *command) prefixHint() string {
	if len(u.Keys.End) > 0 {
		return ""
	}
	return " If you meant a prefix, add --prefix."
}

func printChange(w io.Writer, c *undo.Change) error {
	detail := "(" + c.Reason + ")"
	switch c.Action {
	case undo.ActionRestore:
		detail = undo.Excerpt(c.Value)
	case undo.ActionRevert:
		detail = c.Current + " -> " + undo.Excerpt(c.Value)
	case undo.ActionDelete:
		detail = c.Current
	}
	if c.Lease != 0 && c.Action != undo.ActionSkip {
		detail += fmt.Sprintf(" with lease %016x", c.Lease)
	}
	_, err := fmt.Fprintf(w, "  %-8s %q  %s\n", c.Action, c.Key, detail)
	return err
}

func (u *command) printResult() error {
	w, r := u.textOutput(), &u.Report
	err := u.Unapplied(func(c *undo.Change) error { return printChange(w, c) })
	var flags []string
	if r.RestoresLeases || u.IncludeLeased {
		flags = append(flags, "--include-leased")
	}
	fmt.Fprintf(w, "Applied %s of %s. To undo this, run\n  %s\n", humanize.Comma(r.Applied),
		cli.Counted(r.Writes(), "change"), u.commandLine(r.UndoRevision, flags...))
	return cmp.Or(err, w.Flush())
}

// printJSON prints one object. It streams the lists, which may not fit in memory.
func (u *command) printJSON() error {
	w := bufio.NewWriter(u.app.Stdout)
	list := func(name string, each func(func(*undo.Change) error) error) error {
		fmt.Fprintf(w, ",%q:[", name)
		defer w.WriteByte(']')
		separator := ""
		return each(func(c *undo.Change) error {
			item, err := json.Marshal(c)
			fmt.Fprintf(w, "%s%s", separator, item)
			separator = ","
			return err
		})
	}
	totals, err := json.Marshal(u.Report)
	w.Write(bytes.TrimSuffix(totals, []byte("}")))
	err = cmp.Or(err, list("changes", u.Changes), list("unapplied", u.Unapplied))
	w.WriteString("}\n")
	return cmp.Or(err, w.Flush())
}

// commandLine returns the command that reverts the same range of the same cluster. It contains no password.
func (u *command) commandLine(revision int64, flags ...string) string {
	keys := u.given("prefix", "from-key", "namespace")
	flags = slices.Concat([]string{"--revision", client.Itoa(revision)}, flags,
		u.given("endpoints", "cacert", "cert", "key", "insecure-transport", "insecure-skip-tls-verify"))
	if user := u.client.UserName(); user != "" {
		flags = append(flags, "--user", cli.Quote(user))
	}
	if slices.ContainsFunc(u.args, func(arg string) bool { return strings.HasPrefix(arg, "-") }) {
		keys, flags = slices.Concat(flags, keys, []string{"--"}), nil
	}
	for _, arg := range u.args {
		keys = append(keys, cli.Quote(arg))
	}
	return strings.Join(slices.Concat([]string{u.app.Program, "undo"}, keys, flags), " ")
}

// given returns those of the flags that were set, quoted for a shell.
func (u *command) given(names ...string) (words []string) {
	for _, name := range names {
		switch f := u.flags.Lookup(name); {
		case !f.Changed:
		case name == "endpoints":
			words = append(words, "--endpoints="+cli.Quote(strings.Join(u.client.RawEndpoints, ",")))
		case f.Value.String() == f.NoOptDefVal && f.NoOptDefVal != "":
			words = append(words, "--"+name)
		default:
			words = append(words, "--"+name+"="+cli.Quote(f.Value.String()))
		}
	}
	return words
}
