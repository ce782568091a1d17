package backup

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/offline/archives"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

func verifyCommand(a *cli.App) *cobra.Command {
	v := &verifier{a: a, client: &client.Client{}}
	cmd := &cobra.Command{
		Use:   "verify URL",
		Short: "Verify an archive with a trial restore",
		Long: `Verify the checksums of all objects in an archive. Then restore the newest point,
or the one that the flags select, into a temporary directory in TMPDIR, and
compare the applied entries with the digests that the cluster recorded.

With --endpoints, also check that the archive keeps up with the running cluster,
and compare HashKV. An encrypted archive needs --identity for the trial restore
and HashKV.`,
		Args: cli.ArgCount(1, 1, "backup verify URL [flags]"),
		// An endpoint in the environment may be another cluster's, and RunE cannot distinguish it from the flag.
		PreRun: func(cmd *cobra.Command, _ []string) {
			v.live = cmd.Flags().Changed("endpoints")
			v.client.IsUnused = !v.live
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("command-timeout") {
				v.client.Timeout = client.NoTimeout
			}
			return archives.Explain(a.Program, v.run(cmd.Context(), args[0]))
		},
	}
	v.flags = addArchiveFlags(cmd.Flags())
	cmd.Flags().DurationVar(&v.ageMax, "max-age", 0,
		"fail if the newest restorable moment is older (default: no limit)")
	client.AddFlags(a, cmd, v.client)
	endpoints := cmd.Flags().Lookup("endpoints")
	endpoints.Usage, endpoints.DefValue = "compare with the cluster at these endpoints", "[]"
	cmd.Flags().Lookup("write-out").Usage = "output format: simple or json"
	return cmd
}

// verifier has the flags of "backup verify", and prints its steps.
type verifier struct {
	a      *cli.App
	flags  *archiveFlags
	client *client.Client
	live   bool
	ageMax time.Duration

	text   io.Writer
	result struct {
		Objects int        `json:"objects"`
		Trial   *trialJSON `json:"restore"` // null without the key

		IsApplications bool `json:"application,omitempty"`
	}
}

type trialJSON struct {
	History string `json:"history"`
	pointJSON
	Keys      int64  `json:"keys"`
	Entries   uint64 `json:"entries"`
	Compared  uint64 `json:"digests_compared"`
	HashKV    uint32 `json:"hash"`
	Compacted int64  `json:"compact_revision"`
	Matches   bool   `json:"matches_cluster,omitempty"`
}

func (v *verifier) run(ctx context.Context, url string) error {
	from, target, err := v.flags.open(v.a, url)
	if err != nil {
		return err
	}
	if v.text = v.a.Stdout; v.client.Format == "json" {
		v.text = io.Discard
	}
	verification := archives.Verification{
		Env: offlinecli.Env(v.a), Archive: from, Target: target, HasIdentity: v.flags.identity != "",
		AgeMax: v.ageMax, Observer: v,
	}
	if v.live {
		verification.Cluster = v.client
	}
	if err := verification.Run(ctx); err != nil || v.client.Format != "json" {
		return err
	}
	return (&client.Printer{W: v.a.Stdout}).JSON(v.result)
}

func (v *verifier) Group(id balsa.GroupID) { fmt.Fprintf(v.text, "Group %d:\n", uint64(id)) }

func (v *verifier) NewestPoint(chosen archive.Choice, age time.Duration) {
	if chosen.IsApplications() {
		fmt.Fprintf(v.text, "Newest point: index %d, %v ago.\n", chosen.Newest.Index, age)
	} else {
		fmt.Fprintf(v.text, "Newest point: revision %d, %v ago.\n", chosen.Newest.Revision, age)
	}
}

func (v *verifier) ChecksumsVerified(objects int) {
	v.result.Objects += objects
	fmt.Fprintf(v.text, "Checksums: %s verified.\n", cli.Counted(int64(objects), "object"))
}

func (v *verifier) Ranges(ranges []node.ArchiveRange) { warnOfGaps(v.a.Stderr, ranges) }

func (v *verifier) TrialSkipped() {
	v.result.IsApplications = true
	fmt.Fprintln(v.text, applicationArchive, "For a trial restore, call balsa.ReplayArchive there.")
}

func (v *verifier) TrialRestored(trial *restore.Trial) {
	from := trial.From
	fmt.Fprintf(v.text, "Trial restore: %s, %s.\nLog entries after the full backup: %d applied, %d compared with "+
		"the cluster's digests.\n", describePoint(from), cli.Counted(trial.Keys, "key"), from.Entries, from.Compared)
	v.result.Trial = &trialJSON{
		History: from.History, pointJSON: pointOf(from.ArchivePoint), Keys: trial.Keys, Entries: from.Entries,
		Compared: from.Compared,
	}
}

func (v *verifier) Hashed(h kv.HashKVResponse) {
	fmt.Fprintf(v.text, "HashKV: %d at revision %d, compact revision %d.\n", h.Hash, h.HashRevision, h.CompactRevision)
	v.result.Trial.HashKV, v.result.Trial.Compacted = h.Hash, h.CompactRevision
}

func (v *verifier) MatchesCluster() {
	v.result.Trial.Matches = true
	fmt.Fprintln(v.text, "The running cluster has the same HashKV.")
}

// warnOfGaps reports the gaps that uploaders have recorded, and those of 0.3.0, which records none.
func warnOfGaps(w io.Writer, ranges []node.ArchiveRange) {
	for _, h := range historiesOf(ranges) {
		for i, next := range h.Ranges[1:] {
			unit, from, to := span(h.Ranges[i].To, next.From)
			cli.Warnf(w, "history %s is not restorable between %s %d and %d. Unless backups were "+
				"interrupted at %s, check what deletes objects from the archive.",
				h.ID, unit, from, to, offlinecli.FormatTime(h.Ranges[i].To.Time))
		}
	}
}
