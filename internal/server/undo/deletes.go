package undo

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// FindDeletes lists the bursts of deletes in the selected keys, as far as the cluster's history goes back.
func (u *Undo) FindDeletes(ctx context.Context) (*Deletions, error) {
	now, err := u.reader.Header(ctx, u.Keys)
	if err != nil {
		return nil, err
	}
	times, _ := u.reader.RevisionTimes(ctx) // the list is useful without them
	for compacted := int64(0); ; {
		found := &Deletions{
			Compacted: compacted, Deletes: []Deletion{}, kubernetes: u.isKubernetes(), times: times,
			terminating: map[string]int64{}, namespaces: map[string]int64{},
		}
		if compacted >= now.GetRevision() {
			return found, nil
		}
		oldest, err := u.readDeletes(ctx, found, now.GetRevision())
		if err == nil {
			found.flush()
			return found, nil
		}
		if oldest <= compacted {
			return nil, err
		}
		compacted = oldest
	}
}

// readDeletes adds the deletes up to a revision. It returns the results of Reader.Events.
func (u *Undo) readDeletes(ctx context.Context, found *Deletions, upTo int64) (compacted int64, _ error) {
	r := &pb.WatchCreateRequest{
		Key: u.Keys.Key, RangeEnd: u.Keys.End, StartRevision: found.Compacted + 1, Fragment: true, PrevKv: true,
	}
	if !found.kubernetes { // in Kubernetes, a put starts the deletion of a pod or a namespace
		r.Filters = []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT}
	}
	return u.reader.Events(ctx, r, upTo, func(e *mvccpb.Event) {
		if u.selects(e.Kv.GetKey()) {
			found.add(e)
		}
	})
}
