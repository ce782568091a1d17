package undo

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/revtime"
)

const backupAdvice = "add --from with an archive URL (the servers' --backup-url), a snapshot file or a data directory"

// readSource determines the target revision, and copies the range at that revision to u.old.
func (u *undo) readSource(ctx context.Context) error {
	now, err := u.cluster.header(ctx, u.keys)
	if err != nil {
		return err
	}
	if u.from != "" {
		return u.readBackup(ctx)
	}
	revision := u.revision
	if revision == 0 {
		if revision, err = u.revisionAtTime(ctx); err != nil {
			return err
		}
	}
	u.report.Revision = revision
	switch err = u.cluster.scan(ctx, u.keys, revision, u.addSelected(&u.old)); {
	case client.FailedWith(err, rpctypes.ErrGRPCCompacted):
		return fmt.Errorf("%w: revision %d has been compacted, and nothing was changed: %s", err, revision,
			backupAdvice)
	case client.FailedWith(err, rpctypes.ErrGRPCFutureRev):
		return cli.InputError("%w: the cluster is only at revision %d: omit --revision to list the recent deletes",
			err, now.GetRevision())
	}
	return err
}

// revisionAtTime returns the newest revision that is known to have existed at --time.
func (u *undo) revisionAtTime(ctx context.Context) (int64, error) {
	members, err := u.revisionTimes(ctx)
	if len(members) == 0 {
		return 0, fmt.Errorf("no member reports the times of its revisions: use --revision, or --from with an "+
			"archive URL: %w", err)
	}
	var best revtime.Sample
	var upTo int64
	oldest := int64(math.MaxInt64)
	for _, samples := range members {
		oldest = min(oldest, samples[0].First)
		if s, bound, ok := samples.At(u.at); ok && s.Last > best.Last {
			best, upTo = s, bound
		}
	}
	if best.Revision == 0 {
		return 0, fmt.Errorf("the revision at %s is unknown: members keep revision times only since they started, "+
			"here since %s: omit --time to list the recent deletes, add other members to --endpoints, or use --from "+
			"with an archive URL", formatTime(u.at), formatTime(time.Unix(0, oldest)))
	}
	if upTo > best.Revision {
		u.warn("the revision at %s was between %d and %d: using %[2]d, which was sampled %[4]v earlier",
			formatTime(u.at), best.Revision, upTo, u.at.Sub(time.Unix(0, best.Last)).Round(time.Millisecond))
	}
	return best.Revision, nil
}

// revisionTimes returns the samples of each endpoint that has some, and the errors of the others.
func (u *undo) revisionTimes(ctx context.Context) (members []revtime.Samples, errs error) {
	for _, endpoint := range u.client.Endpoints {
		one := *u.client
		one.Endpoints = []string{endpoint}
		errs = errors.Join(errs, one.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) error {
			var data wrapperspb.BytesValue
			if err := conn.Invoke(ctx, "/"+revtime.Service+"/"+revtime.Method, &emptypb.Empty{}, &data); err != nil {
				return err
			}
			samples, err := revtime.Decode(data.Value)
			if len(samples) > 0 {
				members = append(members, samples)
			}
			return err
		}))
	}
	return members, errs
}
