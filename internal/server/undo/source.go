package undo

import (
	"context"
	"fmt"
	"math"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/revtime"
)

// BackupAdvice is for a state that the cluster has compacted.
const BackupAdvice = "add --from with an archive URL (the servers' --backup-url), a snapshot file or a data directory"

// readSource determines the target revision, and copies the range at that revision to u.old.
func (u *Undo) readSource(ctx context.Context) error {
	now, err := u.reader.Header(ctx, u.Keys)
	if err != nil {
		return err
	}
	if u.From != "" {
		return u.readBackup(ctx)
	}
	revision := u.Revision
	if revision == 0 {
		if revision, err = u.revisionAtTime(ctx); err != nil {
			return err
		}
	}
	u.Report.Revision = revision
	switch err = u.reader.Scan(ctx, u.Keys, revision, u.addSelected(&u.old)); {
	case u.conn.FailedWith(err, rpctypes.ErrGRPCCompacted):
		return fmt.Errorf("%w: revision %d has been compacted, and nothing was changed: %s", err, revision,
			BackupAdvice)
	case u.conn.FailedWith(err, rpctypes.ErrGRPCFutureRev):
		return badinput.Errorf("%w: the cluster is only at revision %d: omit --revision to list the recent deletes",
			err, now.GetRevision())
	}
	return err
}

// revisionAtTime returns the newest revision that is known to have existed at --time.
func (u *Undo) revisionAtTime(ctx context.Context) (int64, error) {
	members, err := u.reader.RevisionTimes(ctx)
	if len(members) == 0 {
		return 0, fmt.Errorf("no member reports the times of its revisions: use --revision, or --from with an "+
			"archive URL: %w", err)
	}
	var best revtime.Sample
	var upTo int64
	oldest := int64(math.MaxInt64)
	for _, samples := range members {
		oldest = min(oldest, samples[0].First)
		if s, bound, ok := samples.At(u.Time); ok && s.Last > best.Last {
			best, upTo = s, bound
		}
	}
	if best.Revision == 0 {
		return 0, fmt.Errorf("the revision at %s is unknown: members keep revision times only since they started, "+
			"here since %s: omit --time to list the recent deletes, add other members to --endpoints, or use --from "+
			"with an archive URL", FormatTime(u.Time), FormatTime(time.Unix(0, oldest)))
	}
	if upTo > best.Revision {
		u.warn("the revision at %s was between %d and %d: using %[2]d, which was sampled %[4]v earlier",
			FormatTime(u.Time), best.Revision, upTo, u.Time.Sub(time.Unix(0, best.Last)).Round(time.Millisecond))
	}
	return best.Revision, nil
}
