package access

import (
	"errors"
	"io/fs"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
)

func TestTokenKeysHaveAnOwner(t *testing.T) {
	disk, dir, owner := nosyncfs.OS(), t.TempDir(), TokenKeysOwner{7, "a:1"}
	if keys, err := owner.Read(disk, dir); keys != nil || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without a file: %q, %v", keys, err)
	}
	if err := owner.Write(disk, dir, []byte("keys")); err != nil {
		t.Fatal(err)
	}
	for reader, want := range map[TokenKeysOwner]string{owner: "keys", {8, "a:1"}: "", {7, "b:1"}: "", {}: ""} {
		if keys, err := reader.Read(disk, dir); string(keys) != want || err != nil {
			t.Errorf("%+v reads %q, %v", reader, keys, err)
		}
	}
	i := slices.IndexFunc(datadir.Table(), func(e datadir.Entry) bool { return e.Name == datadir.TokenKeysFile.Name })
	if got := datadir.Table()[i].VoidAfter; got != datadir.NewCluster {
		t.Errorf("the table says that the file is void after the events %03b", got)
	}
}
