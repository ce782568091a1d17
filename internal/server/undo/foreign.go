package undo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// sampleKeysMax is how many of the cluster's keys are read, both in the range and in the whole keyspace, to find one
// that contradicts a backup. Later keys are not compared.
const sampleKeysMax = 500

// checkOrigin rejects a backup unless it is provably this cluster's. The proof is a data directory that both have, or
// the same range in the cluster's own history.
//
// An equal cluster ID is no proof: it is a hash of the flags. Nor is an equal key: one script may have filled both
// clusters, or one may be restored from the other.
func (u *Undo) checkOrigin(ctx context.Context, b *backupState) error {
	now, err := u.reader.Header(ctx, u.Keys) // an archive may have advanced while it was read
	if err != nil {
		return err
	}
	incarnations, err := u.reader.incarnations(ctx)
	if err != nil {
		return err
	}
	running := lineage.OfCluster(now.GetClusterId(), incarnations)
	if lineage.Compare(lineage.Record{Cluster: b.origin.Cluster}, running).IsOtherCluster() {
		return u.foreign("its cluster ID is %x, and this cluster's is %x", b.origin.Cluster, running.Cluster)
	}
	if b.revision > now.GetRevision() {
		return u.foreign("it has revision %d, and this cluster is only at %d", b.revision, now.GetRevision())
	}
	differs, err := u.findContradiction(ctx, b) // a clone of the disks has the same directories
	if err != nil {
		return err
	}
	if differs != nil {
		return u.foreign("its key %q differs from this cluster's at revision %d", differs, b.revision)
	}
	if lineage.IsOneCluster(b.origin, running) {
		return nil
	}
	if isEqual, err := u.hasEqualRange(ctx, b); isEqual || err != nil {
		return err
	}
	if lineage.Compare(b.origin, running).IsOtherCluster() {
		return u.foreign("its cluster ID is equal, but none of this cluster's current members has written it")
	}
	return u.requireAllowForeign(fmt.Sprintf("the backup may be from another cluster: it or this cluster does not "+
		"identify its members, and the cluster no longer has the same keys at revision %d", b.revision))
}

// incarnations returns the IDs of the members' data directories. etcd and proxies report none.
func (c *Reader) incarnations(ctx context.Context) (all []uint64, err error) {
	var header metadata.MD
	err = c.conn.Call(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{}, grpc.Header(&header))
		if code := status.Code(err); code == codes.Unimplemented || code == codes.PermissionDenied {
			return nil
		}
		return err
	})
	for _, text := range header.Get(dial.MetadataIncarnations) {
		if incarnation, err := strconv.ParseUint(text, 16, 64); err == nil {
			all = append(all, incarnation)
		}
	}
	return all, err
}

// findContradiction returns a key of the cluster that the backup should have, and does not, or nil.
func (u *Undo) findContradiction(ctx context.Context, b *backupState) ([]byte, error) {
	for _, keys := range []KeyRange{u.Keys, {[]byte{0}, []byte{0}}} {
		_, differs, err := u.compareKeys(ctx, b, keys, b.revision, sampleKeysMax)
		if u.conn.FailedWith(err, rpctypes.ErrGRPCCompacted) {
			_, differs, err = u.compareKeys(ctx, b, keys, 0, sampleKeysMax)
		}
		if u.conn.FailedWith(err, rpctypes.ErrGRPCPermissionDenied, rpctypes.ErrGRPCCompacted) {
			err = nil
		}
		if differs != nil || err != nil {
			return differs, err
		}
	}
	return nil, nil
}

// hasEqualRange reports whether the cluster still has the backup's revision, with the same keys in the range. The undo
// then writes what it would write without the backup.
func (u *Undo) hasEqualRange(ctx context.Context, b *backupState) (bool, error) {
	saved, err := b.store.Range(kv.RangeRequest{
		Key: u.Keys.Key, RangeEnd: u.Keys.End, Revision: b.revision, CountOnly: true,
	})
	if err != nil {
		return false, err
	}
	matched, differs, err := u.compareKeys(ctx, b, u.Keys, b.revision, saved.Count+1)
	if u.conn.FailedWith(err, rpctypes.ErrGRPCCompacted) {
		return false, nil
	}
	return err == nil && differs == nil && matched == saved.Count, err
}

// compareKeys reads up to limit keys of the cluster. It checks that the backup has those that were last written at or
// before its revision.
func (u *Undo) compareKeys(
	ctx context.Context, b *backupState, keys KeyRange, revision, limit int64,
) (matched int64, differs []byte, err error) {
	read := int64(0)
	err = u.reader.Scan(ctx, keys, revision, func(k *kv.KeyValue) error {
		read++
		if read > limit {
			return errStop
		}
		if k.ModRevision > b.revision {
			return nil
		}
		got, err := b.store.Range(kv.RangeRequest{Key: k.Key, Revision: b.revision})
		if err != nil {
			return err
		}
		if len(got.KVs) == 0 || got.KVs[0].ModRevision != k.ModRevision || !bytes.Equal(got.KVs[0].Value, k.Value) {
			differs = k.Key
			return errStop
		}
		matched++
		return nil
	})
	if errors.Is(err, errStop) {
		err = nil
	}
	return matched, differs, err
}

func (u *Undo) foreign(format string, args ...any) error {
	const verdict = "the backup is from another cluster, or from before a restore: "
	return u.requireAllowForeign(verdict + fmt.Sprintf(format, args...))
}

func (u *Undo) requireAllowForeign(reason string) error {
	if !u.AllowForeign {
		return badinput.Errorf("%s: check --from and --endpoints, or add --allow-foreign to use it anyway", reason)
	}
	u.warn("%s", reason)
	return nil
}
