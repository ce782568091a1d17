package watchcall

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/store/watch"
)

// fromProto returns the form that a watcher keeps. The message is twice as large, and may have unknown fields.
func fromProto(r *pb.WatchCreateRequest) watch.Request {
	return watch.Request{
		Key: r.Key, RangeEnd: r.RangeEnd, Start: r.StartRevision, ID: r.WatchId,
		Previous: r.PrevKv, Progress: r.ProgressNotify, Fragments: r.Fragment,
		NoPuts:    slices.Contains(r.Filters, pb.WatchCreateRequest_NOPUT),
		NoDeletes: slices.Contains(r.Filters, pb.WatchCreateRequest_NODELETE),
	}
}

func toProto(r watch.Request) *pb.WatchCreateRequest {
	c := &pb.WatchCreateRequest{
		Key: r.Key, RangeEnd: r.RangeEnd, StartRevision: r.Start, WatchId: r.ID,
		PrevKv: r.Previous, ProgressNotify: r.Progress, Fragment: r.Fragments,
	}
	if r.NoPuts {
		c.Filters = append(c.Filters, pb.WatchCreateRequest_NOPUT)
	}
	if r.NoDeletes {
		c.Filters = append(c.Filters, pb.WatchCreateRequest_NODELETE)
	}
	return c
}
