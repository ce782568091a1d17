package backup

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/offline/archives"
)

func listCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list URL", Aliases: []string{"ls"},
		Short: "List the restorable ranges of an archive",
		Long: `List the revisions and times that an archive can restore, and the gaps between
them. Each new or restored cluster has its own history. A restore uses the
current one, unless --history names another. Listing needs no decryption key.`,
		Args: cli.ArgCount(1, 1, "backup list URL [flags]"),
	}
	isJSON := cli.AddFormatFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		archive, err := archives.Open(offlinecli.Env(a), args[0], "")
		if err != nil {
			return err
		}
		groups, err := archives.List(cmd.Context(), archive)
		if err != nil {
			return archives.Explain(a.Program, err)
		}
		histories := historiesOfGroups(groups)
		if isJSON() {
			return (&client.Printer{W: a.Stdout}).JSON(map[string]any{"histories": histories})
		}
		for _, h := range histories {
			h.print(a.Stdout)
		}
		hasCurrent := slices.ContainsFunc(histories, func(h *historyJSON) bool { return h.Current })
		if !hasCurrent && histories[0].Group == 0 {
			fmt.Fprintf(a.Stdout, "No history is current, so a restore needs --history. To choose one, run\n"+
				"  %s backup promote %s ID\n", a.Program, cli.Quote(args[0]))
		}
		if !slices.ContainsFunc(histories, func(h *historyJSON) bool { return !h.IsApplications }) {
			fmt.Fprintln(a.Stdout, applicationArchive, "Restore it there, with balsa.RestoreArchive.")
		}
		return nil
	}
	return cmd
}

const applicationArchive = "The archive is of an application that embeds Balsa."

type historyJSON struct {
	ID      string      `json:"id"`
	Cluster uint64      `json:"cluster_id"`
	Current bool        `json:"current"`
	Ranges  []rangeJSON `json:"ranges"` // separated by gaps

	IsApplications bool          `json:"application,omitempty"`
	Group          balsa.GroupID `json:"group,omitempty"`
}

type rangeJSON struct {
	From       pointJSON   `json:"from"`
	To         pointJSON   `json:"to"`
	Full       []pointJSON `json:"full_backups"`
	StateBytes int64       `json:"state_bytes"`
	Encrypted  bool        `json:"encrypted"`
}

type pointJSON struct {
	Revision int64       `json:"revision"`
	Time     time.Time   `json:"time"`
	Index    balsa.Index `json:"index"`
}

func pointOf(p node.ArchivePoint) pointJSON { return pointJSON{p.Revision, p.Time.UTC(), p.Index} }

func historiesOfGroups(groups []archives.Group) (all []*historyJSON) {
	for _, g := range groups {
		for _, h := range historiesOf(g.Ranges) {
			h.Group, h.IsApplications = g.ID, h.IsApplications || g.ID != 0
			all = append(all, h)
		}
	}
	return all
}

func historiesOf(ranges []node.ArchiveRange) (all []*historyJSON) {
	byID := map[string]*historyJSON{}
	for _, r := range ranges {
		h := byID[r.History]
		if h == nil {
			h = &historyJSON{ID: r.History, Cluster: r.Cluster, Current: r.Current}
			h.IsApplications = archives.IsApplications([]node.ArchiveRange{r})
			byID[h.ID], all = h, append(all, h)
		}
		out := rangeJSON{From: pointOf(r.From), To: pointOf(r.To), StateBytes: r.StateBytes, Encrypted: r.Encrypted}
		for _, p := range r.Full {
			out.Full = append(out.Full, pointOf(p))
		}
		h.Ranges = append(h.Ranges, out)
	}
	return all
}

func (h *historyJSON) print(w io.Writer) {
	fmt.Fprintf(w, "History %s of cluster %x", escape.Line(h.ID), h.Cluster)
	if h.Group != 0 {
		fmt.Fprintf(w, ", group %d", uint64(h.Group))
	}
	if h.Current {
		fmt.Fprint(w, " (current)")
	}
	for i, r := range h.Ranges {
		if i > 0 {
			fmt.Fprintf(w, "\n  gap of %v: not restorable", r.From.Time.Sub(h.Ranges[i-1].To.Time).Round(time.Second))
		}
		unit, from, to := span(r.From, r.To)
		fmt.Fprintf(w, "\n  %s %d to %d, %s to %s, %s, %s", unit, from, to,
			offlinecli.FormatTime(r.From.Time), offlinecli.FormatTime(r.To.Time),
			cli.Counted(int64(len(r.Full)), "full backup"), humanize.Bytes(uint64(r.StateBytes)))
		if r.Encrypted {
			fmt.Fprint(w, ", encrypted")
		}
	}
	fmt.Fprintln(w)
}

// span returns the revisions of two points or, in an application's archive, their indexes.
func span(from, to pointJSON) (unit string, first, last int64) {
	if from.Revision == 0 && to.Revision == 0 {
		return "indexes", int64(from.Index), int64(to.Index)
	}
	return "revisions", from.Revision, to.Revision
}
