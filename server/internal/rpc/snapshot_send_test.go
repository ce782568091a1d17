package rpc

import (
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
