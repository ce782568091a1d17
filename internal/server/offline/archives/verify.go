package archives

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Verification is one run of "balsa backup verify".
type Verification struct {
	offline.Env
	Archive *node.Archive
	// Target is the point for the trial restore. Without a revision, a time or an index, it is the newest one.
	Target node.ArchiveTarget
	// HasIdentity means that Archive was opened with a key, so that a failure to decrypt is an error.
	HasIdentity bool
	// AgeMax, if not zero, is the age of the newest point above which the archive is stale.
	AgeMax time.Duration
	// Cluster, if set, is the running cluster that the archive must match.
	Cluster  Cluster
	Observer Observer
}

// Cluster sends a request to one of a cluster's members.
type Cluster interface {
	Call(ctx context.Context, isIdempotent bool, do func(context.Context, *grpc.ClientConn) error) error
}

// Observer gets the result of each step of a verification, in the order of its methods. A verification may take hours.
type Observer interface {
	// Group comes before the next two steps for each group of an application's host.
	Group(balsa.GroupID)
	NewestPoint(chosen archive.Choice, age time.Duration)
	ChecksumsVerified(objects int)
	Ranges([]node.ArchiveRange)
	// TrialSkipped ends the verification of an application's archive.
	TrialSkipped()
	TrialRestored(*restore.Trial)
	Hashed(kv.HashKVResponse)
	// MatchesCluster follows only if there is a Cluster.
	MatchesCluster()
}

// Run checks the age of the archive and the checksums of all its objects. Then it restores the target into a temporary
// directory, and compares its HashKV with the cluster's.
func (v *Verification) Run(ctx context.Context) error {
	ranges, err := v.verifyObjects(ctx, 0)
	groups, err := groupsInstead(ctx, v.Archive, err)
	if len(groups) > 0 {
		err = v.verifyGroups(ctx, groups)
	}
	switch {
	case err != nil:
		return err
	case len(groups) > 0 || IsApplications(ranges):
		return v.skipTrial()
	}
	err = offline.WithTempDir(ctx, func(dir string) error { return v.runTrial(ctx, dir) })
	if errors.Is(err, balsa.ErrArchiveEncrypted) && !v.needsTrial() && !v.HasIdentity {
		v.Warnf("the archive is encrypted, so only the checksums were verified. Decryption, the trial restore, the " +
			"digests and HashKV were not checked: pass --identity.")
		return nil
	}
	return err
}

func (v *Verification) hasPoint() bool {
	return v.Target.Revision != 0 || v.Target.Index != 0 || !v.Target.Time.IsZero()
}

func (v *Verification) needsTrial() bool { return v.Cluster != nil || v.hasPoint() }

// verifyObjects checks the age and the checksums of a group's archive, and returns its ranges.
func (v *Verification) verifyObjects(ctx context.Context, group balsa.GroupID) ([]node.ArchiveRange, error) {
	objects := v.Archive.Objects()
	if group != 0 {
		objects.Prefix = archive.GroupPrefix(uint64(group))
	}
	if err := v.checkLag(ctx, objects); err != nil {
		return nil, err
	}
	verified, err := objects.Verify(ctx, func(n int) {
		v.Progress.Update(func() string {
			return "verifying checksums: " + humanize.Comma(int64(n)) + " " + english.PluralWord(n, "object", "")
		})
	})
	if v.Progress.Clear(); errors.Is(err, balsa.ErrBadBackup) {
		return nil, fmt.Errorf("%w\nThe points that need these objects are lost. Later full backups do not need them: "+
			"once there is one, accept the loss by deleting the earlier manifests from full/", err)
	} else if err != nil {
		return nil, err
	}
	v.Observer.ChecksumsVerified(verified)
	ranges, err := v.Archive.Ranges(ctx, group)
	if err != nil {
		return nil, err
	}
	v.Observer.Ranges(ranges)
	return ranges, nil
}

// verifyGroups is verifyObjects for each group of a host. It continues after a corrupt group.
func (v *Verification) verifyGroups(ctx context.Context, groups []balsa.GroupID) error {
	var failures []error
	for _, group := range groups {
		v.Observer.Group(group)
		if _, err := v.verifyObjects(ctx, group); err != nil {
			failures = append(failures, fmt.Errorf("group %d of the application's archive: %w", uint64(group), err))
		}
		if ctx.Err() != nil {
			break
		}
	}
	return errors.Join(failures...)
}

// skipTrial ends the verification of an application's archive. It fails if the flags ask for a trial restore.
func (v *Verification) skipTrial() error {
	if v.needsTrial() {
		return badinput.Errorf("the checksums are valid, but the archive is of an application that embeds Balsa: " +
			"omit --endpoints and the point to restore, and test a restore in that application, with " +
			"balsa.ReplayArchive")
	}
	v.Observer.TrialSkipped()
	return nil
}

// runTrial restores the target into dir.
func (v *Verification) runTrial(ctx context.Context, dir string) error {
	target := v.Target
	target.Progress = func(at balsa.Progress) { v.Progress.Update(at.String) }
	trial, err := restore.Try(ctx, dir, v.Archive, target)
	if v.Progress.Clear(); err != nil {
		return err
	}
	defer trial.Store.Close()
	v.Observer.TrialRestored(trial)
	return v.hash(ctx, trial)
}

// hash computes the trial's HashKV, and compares it with the cluster's if there is one.
func (v *Verification) hash(ctx context.Context, trial *restore.Trial) (err error) {
	live := &pb.HashKVResponse{CompactRevision: -1}
	if v.Cluster != nil {
		if live, err = v.clusterHash(ctx, trial.Revision); err != nil {
			return err
		}
	}
	h, err := trial.HashKV(live.CompactRevision)
	if err != nil {
		return err
	}
	v.Observer.Hashed(h)
	if v.Cluster == nil {
		return nil
	}
	if h.Hash != live.Hash {
		return fmt.Errorf("HashKV mismatch at revision %d: the archive has %d, and cluster %x has %d: check that "+
			`--endpoints is the archived cluster, and compare its members with "%s endpoint hashkv --cluster"`,
			h.HashRevision, h.Hash, live.GetHeader().GetClusterId(), live.Hash, v.Program)
	}
	v.Observer.MatchesCluster()
	return nil
}

func (v *Verification) clusterHash(ctx context.Context, revision int64) (h *pb.HashKVResponse, err error) {
	var rejected error
	err = v.Cluster.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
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
