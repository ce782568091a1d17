package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
)

func backupVerifyCommand(a *cli.App) *cobra.Command {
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
				v.client.Timeout = saveTimeout
			}
			return ExplainArchive(a, v.run(cmd.Context(), args[0]))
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
	archive, target, err := v.flags.open(v.a, url)
	if err != nil {
		return err
	}
	if v.text = v.a.Stdout; v.client.Format == "json" {
		v.text = io.Discard
	}
	ranges, err := v.verifyObjects(ctx, archive, 0, target)
	groups, err := groupsInstead(ctx, archive, err)
	if len(groups) > 0 {
		err = v.verifyGroups(ctx, archive, target, groups)
	}
	switch {
	case err != nil:
	case len(groups) > 0 || isApplications(ranges):
		err = v.skipTrial()
	default:
		err = v.runTrial(ctx, archive, target)
	}
	if err != nil || v.client.Format != "json" {
		return err
	}
	return (&client.Printer{W: v.a.Stdout}).JSON(v.result)
}

// verifyObjects checks the age and the checksums of a group's archive, and returns its ranges.
func (v *verifier) verifyObjects(
	ctx context.Context, from *node.Archive, group balsa.GroupID, target node.ArchiveTarget,
) ([]node.ArchiveRange, error) {
	objects, progress := from.Objects(), newByteProgress(v.a, "")
	if group != 0 {
		objects.Prefix = archive.GroupPrefix(uint64(group))
	}
	if err := v.checkLag(ctx, objects, target); err != nil {
		return nil, err
	}
	verified, err := objects.Verify(ctx, func(n int) {
		progress.show(func() string { return "verifying checksums: " + counted(int64(n), "object") })
	})
	if progress.Clear(); errors.Is(err, balsa.ErrBadBackup) {
		return nil, fmt.Errorf("%w\nThe points that need these objects are lost. Later full backups do not need them: "+
			"once there is one, accept the loss by deleting the earlier manifests from full/", err)
	} else if err != nil {
		return nil, err
	}
	v.result.Objects += verified
	fmt.Fprintf(v.text, "Checksums: %s verified.\n", counted(int64(verified), "object"))
	ranges, err := from.Ranges(ctx, group)
	if err != nil {
		return nil, err
	}
	warnOfGaps(v.a.Stderr, ranges)
	return ranges, nil
}

// runTrial restores a point into a temporary directory.
func (v *verifier) runTrial(ctx context.Context, archive *node.Archive, target node.ArchiveTarget) error {
	temp := &tempDir{}
	if err := temp.make(); err != nil {
		return fmt.Errorf("%v: set TMPDIR to a writable directory", err)
	}
	err := withTempDir(ctx, temp, func() error { return v.try(ctx, temp.dir, archive, target) })
	needsTrial := v.live || len(v.flags.points()) > 0 || v.flags.identity != ""
	if errors.Is(err, balsa.ErrArchiveEncrypted) && !needsTrial {
		_, err = fmt.Fprintln(v.a.Stderr, "Warning: the archive is encrypted, so only the checksums were verified. "+
			"Decryption, the trial restore, the digests and HashKV were not checked: pass --identity.")
	}
	return err
}

// lagMax is how long the archive may take to reach the revision that the cluster has now. That takes one upload, or a
// few seconds more after an election.
const lagMax = 15 * time.Second

// checkLag fails if the newest point is too old, or does not catch up with the cluster.
func (v *verifier) checkLag(ctx context.Context, objects *archive.Archive, t node.ArchiveTarget) error {
	var want int64
	//mutant:false verify-ignores-lag
	if v.live && len(v.flags.points()) == 0 {
		if err := v.client.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) error {
			// The status of a member that is cut off would be as stale as an archive that has stopped.
			read := confirm(ctx, conn, confirmTimeoutMax)
			if err := read.checkQuorum(); err != nil {
				return status.Errorf(codes.Unavailable, "%v; add the other members to --endpoints, or omit it", err)
			}
			want = read.revision
			return read.err
		}); err != nil {
			return err
		}
	}
	for end := time.Now().Add(lagMax); ; {
		chosen, err := objects.Choose(ctx, archive.Restorer{History: t.History})
		newest, age := chosen.Newest, time.Since(chosen.Newest.Time).Round(time.Second)
		switch {
		case err != nil:
			return err
		case chosen.IsApplications():
			return v.checkApplicationsAge(chosen, age)
		case newest.Revision < want && time.Now().After(end):
			return fmt.Errorf(`the archive is behind: history %s ends at revision %d, %v ago, and the cluster is at `+
				`revision %d: run "%s doctor"`, chosen.History, newest.Revision, age, want, v.a.Program)
		case newest.Revision < want && !wakeup.Sleep(ctx, time.Second):
			return cli.ErrInterrupted
		case newest.Revision < want:
		case v.ageMax > 0 && age > v.ageMax:
			return fmt.Errorf(`the archive is stale: history %s ends at revision %d, %v ago, which exceeds --max-age: `+
				`run "%s doctor"`, chosen.History, newest.Revision, age, v.a.Program)
		default:
			fmt.Fprintf(v.text, "Newest point: revision %d, %v ago.\n", newest.Revision, max(age, 0))
			return nil
		}
	}
}

// warnOfGaps reports the gaps that uploaders have recorded, and those of 0.3.0, which records none.
func warnOfGaps(w io.Writer, ranges []node.ArchiveRange) {
	for _, h := range historiesOf(ranges) {
		for i, next := range h.Ranges[1:] {
			unit, from, to := span(h.Ranges[i].To, next.From)
			cli.Warnf(w, "history %s is not restorable between %s %d and %d. Unless backups were "+
				"interrupted at %s, check what deletes objects from the archive.",
				h.ID, unit, from, to, formatTime(h.Ranges[i].To.Time))
		}
	}
}

func (v *verifier) try(ctx context.Context, dir string, archive *node.Archive, target node.ArchiveTarget) error {
	progress := newByteProgress(v.a, "")
	target.Progress = replayProgress(progress)
	trial, err := restore.Try(ctx, dir, archive, target)
	if progress.Clear(); err != nil {
		return err
	}
	defer trial.Store.Close()
	from := trial.From
	fmt.Fprintf(v.text, "Trial restore: %s, %s.\nLog entries after the full backup: %d applied, %d compared with "+
		"the cluster's digests.\n", describePoint(from), counted(trial.Keys, "key"), from.Entries, from.Compared)
	v.result.Trial = &trialJSON{
		History: from.History, pointJSON: pointOf(from.ArchivePoint), Keys: trial.Keys, Entries: from.Entries,
		Compared: from.Compared,
	}
	return v.hash(ctx, trial)
}

// hash prints the trial's HashKV, and compares it with the cluster's if that was requested.
func (v *verifier) hash(ctx context.Context, trial *restore.Trial) (err error) {
	live := &pb.HashKVResponse{CompactRevision: -1}
	if v.live {
		if live, err = v.clusterHash(ctx, trial.Revision); err != nil {
			return err
		}
	}
	h, err := trial.HashKV(live.CompactRevision)
	if err != nil {
		return err
	}
	fmt.Fprintf(v.text, "HashKV: %d at revision %d, compact revision %d.\n", h.Hash, h.HashRevision, h.CompactRevision)
	v.result.Trial.HashKV, v.result.Trial.Compacted, v.result.Trial.Matches = h.Hash, h.CompactRevision, v.live
	if !v.live {
		return nil
	}
	if h.Hash != live.Hash {
		return fmt.Errorf("HashKV mismatch at revision %d: the archive has %d, and cluster %x has %d: check that "+
			`--endpoints is the archived cluster, and compare its members with "%s endpoint hashkv --cluster"`,
			h.HashRevision, h.Hash, live.GetHeader().GetClusterId(), live.Hash, v.a.Program)
	}
	fmt.Fprintln(v.text, "The running cluster has the same HashKV.")
	return nil
}

func (v *verifier) clusterHash(ctx context.Context, revision int64) (h *pb.HashKVResponse, err error) {
	var rejected error
	err = v.client.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		h, err = pb.NewMaintenanceClient(conn).HashKV(ctx, &pb.HashKVRequest{Revision: revision})
		rejected = rpctypes.Error(err)
		return err
	})
	switch {
	case errors.Is(rejected, rpctypes.ErrCompacted):
		return nil, fmt.Errorf("HashKV was not compared, because the cluster has compacted revision %d: verify a "+
			"newer point, or omit --endpoints", revision)
	case errors.Is(rejected, rpctypes.ErrFutureRev):
		return nil, fmt.Errorf("HashKV was not compared, because the member has not reached revision %d: check that "+
			"--endpoints is a healthy member of the archived cluster", revision)
	}
	return h, err
}
