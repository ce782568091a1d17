package kube

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

// PageKeys is the size of a page of kubectl's lists.
const PageKeys = 500

// Pager lists the keys with a prefix in pages, all at the revision of the first.
type Pager struct {
	Prefix   string
	Limit    int64 // of a page; zero: none
	KeysOnly bool

	next     []byte // nil: the next page is a first one
	revision int64
}

// Next reads a page. After the last one, it starts a new list. If the list's revision is compacted, it fails once and
// then continues at the current revision, as Kubernetes offers to.
func (p *Pager) Next(ctx context.Context, kv pb.KVClient) (*pb.RangeResponse, error) {
	if p.next == nil {
		p.next, p.revision = []byte(p.Prefix), 0
	}
	page, err := kv.Range(ctx, &pb.RangeRequest{
		Key: p.next, RangeEnd: cluster.PrefixEnd(p.Prefix), Limit: p.Limit, KeysOnly: p.KeysOnly, Revision: p.revision,
	})
	if status.Code(err) == codes.OutOfRange {
		p.revision = 0
	}
	if err != nil {
		return nil, err
	}
	p.next, p.revision = nil, cmp.Or(p.revision, page.Header.Revision)
	if page.More && len(page.Kvs) > 0 {
		p.next = append(slices.Clip(page.Kvs[len(page.Kvs)-1].Key), 0)
	}
	return page, nil
}

func (p *Pager) isComplete() bool { return p.next == nil }

// List reads all objects, which must exist, and returns the revision of the list. It sets the pager's prefix.
func (r *Resource) List(ctx context.Context, kv pb.KVClient, pager Pager) (revision int64, _ error) {
	pager.Prefix = r.Prefix
	for listed := 0; ; {
		page, err := pager.Next(ctx, kv)
		if err != nil {
			return 0, fmt.Errorf("list: %w", err)
		}
		listed += len(page.Kvs)
		if pager.isComplete() {
			return pager.revision, r.checkListed(listed)
		}
	}
}

// StreamList is List with RangeStream.
func (r *Resource) StreamList(ctx context.Context, kv pb.KVClient) error {
	stream, err := kv.RangeStream(ctx, &pb.RangeRequest{Key: []byte(r.Prefix), RangeEnd: cluster.PrefixEnd(r.Prefix)})
	if err != nil {
		return err
	}
	listed := 0
	err = load.ReceiveAll(stream.Recv, func(part *pb.RangeStreamResponse) {
		listed += len(part.GetRangeResponse().GetKvs())
	})
	return cmp.Or(err, r.checkListed(listed))
}

func (r *Resource) checkListed(listed int) error {
	if listed != r.Len() {
		return fmt.Errorf("%w: listed %d objects, want %d", ErrWrongResult, listed, r.Len())
	}
	return nil
}

// VerifyPage checks the values of a page.
func (r *Resource) VerifyPage(page *pb.RangeResponse) error {
	for _, kv := range page.GetKvs() {
		object, err := r.objectOf(kv.Key)
		if err != nil {
			return err
		}
		if err := r.verify(kv, object, kv.Version); err != nil {
			return err
		}
	}
	return nil
}

// ReadStates reads the revision and version of each object.
func (r *Resource) ReadStates(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.Timeout)
	defer cancel()
	pager := Pager{Prefix: r.Prefix, Limit: 10_000, KeysOnly: true}
	for {
		page, err := cluster.Retry(ctx, func() (*pb.RangeResponse, error) { return pager.Next(ctx, r.Client.KV()) })
		if err != nil {
			return fmt.Errorf("list the keys of %s: %w", r.Name, err)
		}
		for _, kv := range page.Kvs {
			object, err := r.objectOf(kv.Key)
			if err != nil {
				return err
			}
			r.objects[object].revision, r.objects[object].version = kv.ModRevision, kv.Version
		}
		if pager.isComplete() {
			return nil
		}
	}
}
