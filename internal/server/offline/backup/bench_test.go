package backup_test

import (
	"fmt"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// BenchmarkMillion writes and reads a million keys of 128 bytes, one in ten under a lease of its own.
func BenchmarkMillion(b *testing.B) {
	const keys, leases = 1_000_000, 100_000
	s := memdisk.NewStore()
	err := s.Apply(func(yield func(balsa.Entry[kv.Command, kv.Response]) bool) {
		for i := range int64(leases) {
			yield(balsa.NewEntry[kv.Command, kv.Response](0, 0,
				kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: i + 1, TTL: 600}}, nil))
		}
		value := make([]byte, 128)
		for i := range int64(keys) {
			lease := int64(0)
			if i < leases {
				lease = i + 1
			}
			put := &kv.PutRequest{Key: fmt.Appendf(nil, "/registry/pods/%08d", i*7919%keys), Value: value, Lease: lease}
			yield(balsa.NewEntry[kv.Command, kv.Response](0, 0, kv.Command{Put: put}, nil))
		}
	})
	if err != nil {
		b.Fatal(err)
	}
	path := filepath.Join(b.TempDir(), "db")
	for b.Loop() {
		started, before := time.Now(), allocated()
		r := s.Revisions()
		size, err := backup.WriteEtcd(path, r, nil)
		r.Close()
		if err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(time.Since(started).Seconds(), "s-out")
		b.ReportMetric(float64(allocated()-before)/1e6, "MB-out")
		b.ReportMetric(float64(size)/1e6, "MB-file")
		started, before = time.Now(), allocated()
		read, info, err := backup.Read(path, backup.Options{})
		if err != nil || info.Keys != keys || info.Leases != leases {
			b.Fatal(info, err)
		}
		b.ReportMetric(time.Since(started).Seconds(), "s-in")
		b.ReportMetric(float64(allocated()-before)/1e6, "MB-in")
		runtime.KeepAlive(read)
	}
}

// allocated returns how much memory is in use after a garbage collection.
func allocated() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
