package snapshot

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
)

func backupListCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list URL", Aliases: []string{"ls"},
		Short: "List the restorable ranges of an archive",
		Long: `List the revisions and times that an archive can restore, and the gaps between
them. Each new or restored cluster has its own history. A restore uses the
current one, unless --history names another. Listing needs no decryption key.`,
		Args: cli.ArgCount(1, 1, "backup list URL [flags]"),
	}
	isJSON := addFormatFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		archive, err := openArchive(a, args[0], "")
		if err != nil {
			return err
		}
		ranges, err := archive.Ranges(cmd.Context(), 0)
		if err == nil && len(ranges) == 0 {
			err = balsa.ErrArchiveEmpty
		}
		if err != nil {
			return ExplainArchive(a, err)
		}
		histories := historiesOf(ranges)
		if isJSON() {
			return (&client.Printer{W: a.Stdout}).JSON(map[string]any{"histories": histories})
		}
		for _, h := range histories {
			h.print(a.Stdout)
		}
		if !slices.ContainsFunc(histories, func(h *historyJSON) bool { return h.Current }) {
			fmt.Fprintf(a.Stdout, "No history is current, so a restore needs --history. To choose one, run\n"+
				"  %s backup promote %s ID\n", a.Program, cli.Quote(args[0]))
		}
		return nil
	}
	return cmd
}

type historyJSON struct {
	ID      string      `json:"id"`
	Cluster uint64      `json:"cluster_id"`
	Current bool        `json:"current"`
	Ranges  []rangeJSON `json:"ranges"` // separated by gaps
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

func pointOf(p balsa.ArchivePoint) pointJSON { return pointJSON{p.Revision, p.Time.UTC(), p.Index} }

func historiesOf(ranges []balsa.ArchiveRange) (all []*historyJSON) {
	byID := map[string]*historyJSON{}
	for _, r := range ranges {
		h := byID[r.History]
		if h == nil {
			h = &historyJSON{ID: r.History, Cluster: r.Cluster, Current: r.Current}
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
	fmt.Fprintf(w, "History %s of cluster %x", h.ID, h.Cluster)
	if h.Current {
		fmt.Fprint(w, " (current)")
	}
	for i, r := range h.Ranges {
		if i > 0 {
			fmt.Fprintf(w, "\n  gap of %v: not restorable", r.From.Time.Sub(h.Ranges[i-1].To.Time).Round(time.Second))
		}
		fmt.Fprintf(w, "\n  revisions %d to %d, %s to %s, %s, %s", r.From.Revision, r.To.Revision,
			formatTime(r.From.Time), formatTime(r.To.Time), counted(int64(len(r.Full)), "full backup"),
			humanize.Bytes(uint64(r.StateBytes)))
		if r.Encrypted {
			fmt.Fprint(w, ", encrypted")
		}
	}
	fmt.Fprintln(w)
}
