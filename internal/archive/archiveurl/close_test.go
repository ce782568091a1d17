package archiveurl

import (
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/fakestore"
	"github.com/balsa-raft/balsa/internal/dev/testkit/fakes3"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestCloseEndsConnections: no connection to S3 outlives its member.
func TestCloseEndsConnections(t *testing.T) {
	setCredentials(t)
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New().Host("127.0.0.1")
		l, err := network.Listen(t.Context(), "tcp", "127.0.0.1:9000")
		if err != nil {
			t.Fatal(err)
		}
		var open atomic.Int64
		bucket := fakes3.Handler{Name: "bucket", Client: &fakestore.Client{Bucket: new(fakestore.Bucket)}}
		s3 := http.Server{Handler: bucket, ConnState: func(_ net.Conn, state http.ConnState) {
			open.Add(map[http.ConnState]int64{http.StateNew: 1, http.StateClosed: -1}[state])
		}}
		go s3.Serve(l)
		defer s3.Close()
		a, err := Open("s3://bucket/p?region=r&endpoint=http://127.0.0.1:9000", Options{Dial: network.DialContext})
		if err != nil {
			t.Fatal(err)
		}
		n, err := node.Open(t.Context(), node.Config{
			ID: 1, Members: []node.Member{{ID: 1, Address: "127.0.0.1:2380"}}, Archive: a,
			Dir: "data", FS: memfs.New(), Network: network, Logger: slog.New(slog.DiscardHandler),
		}, node.NewStateMachine(teststore.Volatile(memdisk.NewStore())))
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		before := open.Load()
		n.Close()
		time.Sleep(time.Second)
		if before == 0 || open.Load() != 0 {
			t.Errorf("%d connections before Close, and %d after it", before, open.Load())
		}
	})
}
