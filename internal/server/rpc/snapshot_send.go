package rpc

import (
	"context"
	"hash"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// SnapshotBlobBytes is the chunk size of the snapshot stream.
	SnapshotBlobBytes = 256 << 10
	// snapshotStallMax is how long a client may read nothing before its snapshot is aborted.
	snapshotStallMax = time.Minute
	// urgentBlobTime is the time allowed per blob while writes wait for the snapshot to finish: 1 MiB per second.
	urgentBlobTime = time.Second * SnapshotBlobBytes / (1 << 20)
)

var (
	errStalled = status.Errorf(codes.DeadlineExceeded, "balsa: the client has read no snapshot data for %v",
		snapshotStallMax)
	errTooSlow = status.Error(codes.DeadlineExceeded,
		"balsa: aborted a slow snapshot to free space for writes (NOSPACE): try again")
)

// blobWriter sends a file as the responses of a Snapshot call.
type blobWriter struct {
	ctx     context.Context
	send    func(*pb.SnapshotResponse) error
	start   func(func())
	stopped <-chan struct{} // closed when the member stops
	urgent  func() bool     // reports whether writes are waiting for the snapshot to finish

	remaining int64
	sum       hash.Hash
	hashing   sync.WaitGroup // SHA-256 can take as long as reading the store, so it runs concurrently
	blob      []byte
	previous  []byte        // the last blob, which send has encoded; it is reused once it is hashed
	behind    time.Duration // how far the client lags behind urgentBlobTime
}

func (w *blobWriter) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		if w.blob == nil {
			w.blob = make([]byte, 0, SnapshotBlobBytes)
		}
		n := min(len(p)-written, SnapshotBlobBytes-len(w.blob))
		w.blob = append(w.blob, p[written:written+n]...)
		written, w.remaining = written+n, w.remaining-int64(n)
		if len(w.blob) == SnapshotBlobBytes || w.remaining == 0 {
			blob := w.blob
			w.hashing.Wait()
			w.hashing.Go(func() { w.sum.Write(blob) })
			w.blob, w.previous = w.previous[:0], blob
			err = w.sendBlob(blob)
		}
	}
	return written, err
}

// finish sends the checksum, which etcdctl leaves at the end of the file.
func (w *blobWriter) finish() error {
	w.hashing.Wait()
	return w.sendBlob(w.sum.Sum(nil))
}

// sendBlob sends in another goroutine, because only the end of the call interrupts a Send. The caller has pinned the
// store, so a stalled client would otherwise block the member's shutdown. After an error the call must end.
func (w *blobWriter) sendBlob(blob []byte) error {
	r := &pb.SnapshotResponse{Blob: blob, RemainingBytes: uint64(w.remaining), Version: etcdapi.ClusterVersion}
	sent, started := make(chan error, 1), time.Now()
	w.start(func() { sent <- w.send(r) })
	select {
	case err := <-sent:
		if err != nil || w.remaining == 0 || !w.urgent() {
			return err
		}
	case <-time.After(snapshotStallMax):
		return errStalled
	case <-w.stopped:
		return rpctypes.ErrGRPCStopped
	case <-w.ctx.Done():
		return etcdapi.ContextError(w.ctx)
	}
	if w.behind = max(0, w.behind+time.Since(started)-urgentBlobTime); w.behind > snapshotStallMax {
		return errTooSlow
	}
	return nil
}
