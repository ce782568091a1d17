package etcddata

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
)

var (
	goldenSource      = Source{Cluster: 0x0102, Incarnations: []uint64{3, 4}, Unconfirmed: true}
	goldenSourceBytes = []byte{1, 2, 1, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0}
)

// TestSource: a file names its source, but the snapshots of an etcd that was restored from it do not.
func TestSource(t *testing.T) {
	if got := goldenSource.encode(); !bytes.Equal(got, goldenSourceBytes) {
		t.Errorf("the format has changed: %v", got)
	}
	history := memdisk.NewStore().Revisions()
	defer history.Close()
	stream, err := NewStream(t.Context(), "3.6.0", history, goldenSource)
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	path := filepath.Join(t.TempDir(), "db")
	if err := errors.Join(stream.Send(&file), os.WriteFile(path, file.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	expectSource(t, path, goldenSource)

	err = withExclusiveDB(path, func(db *bbolt.DB) error {
		return db.Update(func(tx *bbolt.Tx) error {
			return tx.Bucket([]byte(bucketMembers)).Put([]byte("1"), []byte(`{"id":1}`))
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	expectSource(t, path, Source{})
}

func expectSource(t *testing.T, path string, want Source) {
	t.Helper()
	db, err := OpenDB(path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if !reflect.DeepEqual(db.Source, want) {
		t.Errorf("got %+v, want %+v", db.Source, want)
	}
}

func FuzzParseSource(f *testing.F) {
	f.Add(goldenSourceBytes)
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, err := parseSource(b); err == nil && !bytes.Equal(s.encode()[1:], b[1:]) {
			t.Errorf("%v is read as %+v", b, s)
		}
	})
}
