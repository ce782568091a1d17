package rpc

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func TestSlowSnapshotClients(t *testing.T) {
	const blobs = 400
	for _, test := range []struct {
		perBlob time.Duration
		urgent  bool
		want    error
	}{
		{50 * time.Second, false, nil},
		{70 * time.Second, false, errStalled},
		{200 * time.Millisecond, true, nil},
		{time.Second, true, errTooSlow},
	} {
		synctest.Test(t, func(t *testing.T) {
			var sends sync.WaitGroup
			defer sends.Wait()
			w := blobWriter{
				ctx: t.Context(), start: sends.Go, sum: sha256.New(), remaining: blobs * SnapshotBlobBytes,
				send:   func(*pb.SnapshotResponse) error { time.Sleep(test.perBlob); return nil },
				urgent: func() bool { return test.urgent },
			}
			var err error
			for i := 0; i < blobs && err == nil; i++ {
				err = w.sendBlob(nil)
			}
			if err != test.want {
				t.Errorf("%+v: got %v", test, err)
			}
		})
	}
}

// TestSnapshotBuffersAreReused: no buffer is overwritten before it has been sent and hashed.
func TestSnapshotBuffersAreReused(t *testing.T) {
	file := make([]byte, 8*SnapshotBlobBytes+1)
	rand.Read(file)
	var got []byte
	buffers := map[*byte]bool{}
	w := blobWriter{
		ctx: t.Context(), start: func(send func()) { send() }, sum: sha256.New(), remaining: int64(len(file)),
		send: func(r *pb.SnapshotResponse) error {
			got, buffers[&r.Blob[0]] = append(got, r.Blob...), true
			return nil
		},
		urgent: func() bool { return false },
	}
	if _, err := w.Write(file); err != nil || len(buffers) != 2 {
		t.Fatalf("%d buffers were used: %v", len(buffers), err)
	}
	sum := sha256.Sum256(file)
	if err := w.finish(); err != nil || !bytes.Equal(got, append(file, sum[:]...)) {
		t.Errorf("the stream is not the file and its checksum: %v", err)
	}
}
