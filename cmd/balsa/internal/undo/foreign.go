package undo

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/lifecycle/lineage"
	"github.com/balsa-raft/balsa/kv"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// sampleKeysMax is how many of the cluster's keys are read, both in the range and in the whole keyspace, to check a
// backup's origin. Later keys are not compared.
const sampleKeysMax = 500

// checkOrigin rejects a backup of another cluster. Snapshot files have no cluster ID, and clusters with the same flags
// may share one, so it also compares keys.
func (u *undo) checkOrigin(ctx context.Context, b *backupState, now *pb.ResponseHeader) error {
	saved, running := lineage.Record{Cluster: b.cluster}, lineage.Record{Cluster: now.GetClusterId()}
	if lineage.Compare(saved, running).IsOtherCluster() {
		return u.foreign("its cluster ID is %x, and this cluster's is %x", b.cluster, now.GetClusterId())
	}
	now, err := u.cluster.header(ctx, u.keys) // an archive may have advanced while it was read
	if err != nil {
		return err
	}
	if b.revision > now.GetRevision() {
		return u.foreign("it has revision %d, and this cluster is only at %d", b.revision, now.GetRevision())
	}
	verified := b.cluster != 0
	for _, keys := range []keyRange{u.keys, {[]byte{0}, []byte{0}}} {
		matched, differs, err := u.compareKeys(ctx, b, keys, b.revision)
		if client.FailedWith(err, rpctypes.ErrGRPCCompacted) {
			matched, differs, err = u.compareKeys(ctx, b, keys, 0)
		}
		if differs != nil {
			return u.foreign("its key %q differs from this cluster's at revision %d", differs, b.revision)
		}
		if err != nil && !client.FailedWith(err, rpctypes.ErrGRPCPermissionDenied) &&
			!client.FailedWith(err, rpctypes.ErrGRPCCompacted) {
			return err
		}
		verified = verified || matched
	}
	if !verified {
		u.warn("the backup may be from another cluster: it has no cluster ID, and no key of this cluster could be " +
			"compared with it")
	}
	return nil
}

// compareKeys checks that the backup has the cluster's keys that were last written at or before its revision.
func (u *undo) compareKeys(
	ctx context.Context, b *backupState, keys keyRange, revision int64,
) (matched bool, differs []byte, err error) {
	read := 0
	err = u.cluster.scan(ctx, keys, revision, func(k *kv.KeyValue) error {
		if read++; read > sampleKeysMax {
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
		matched = true
		return nil
	})
	if errors.Is(err, errStop) {
		err = nil
	}
	return matched, differs, err
}

func (u *undo) foreign(format string, args ...any) error {
	text := "the backup is from another cluster, or from before a restore: " + fmt.Sprintf(format, args...)
	if !u.allowForeign {
		return cli.InputError("%s: check --from and --endpoints, or add --allow-foreign to use it anyway", text)
	}
	u.warn("%s", text)
	return nil
}
