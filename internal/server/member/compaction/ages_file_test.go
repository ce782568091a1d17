package compaction

import (
	"bytes"
	"encoding/hex"
	"errors"
	"io/fs"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
)

func TestGoldenRevisionAges(t *testing.T) {
	const want = "42414c5341524131010000000000000002000000000000000300000000000000" +
		"070000000000000000ca9a3b000000003b5abf76"
	owner := datadir.Identity{ClusterID: 1, Member: 2, Incarnation: 3}
	body := appendRevisionAges(encodeOwner(owner), []RevisionAge{{7, time.Second}})
	if got := hex.EncodeToString(datadir.RevisionAgesFile.Encode(body)); got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func FuzzRevisionAges(f *testing.F) {
	f.Add(appendRevisionAges(nil, []RevisionAge{{2, time.Hour}, {9, 0}}))
	f.Add(appendRevisionAges(nil, []RevisionAge{{2, 0}, {9, time.Hour}}))
	f.Add([]byte{1})
	f.Fuzz(func(t *testing.T, b []byte) {
		ages := decodeRevisionAges(b)
		if len(ages) == 0 || len(ages) > revisionAgesMax {
			return
		}
		if ages[0].Age < ages[len(ages)-1].Age || !bytes.Equal(appendRevisionAges(nil, ages), b) {
			t.Errorf("%x is read as %v", b, ages)
		}
	})
}

// TestRevisionAgesHaveAnOwner: another's ages, or ages out of order, could compact revisions too early.
func TestRevisionAgesHaveAnOwner(t *testing.T) {
	owner := datadir.Identity{ClusterID: 1, Member: 2, Incarnation: 3}
	ages := []RevisionAge{{2, time.Hour}, {5, time.Hour}, {9, 0}}
	var many []RevisionAge
	for i := range revisionAgesMax + 1 {
		many = append(many, RevisionAge{int64(i), 0})
	}
	for name, test := range map[string]struct {
		reader        datadir.Identity
		written, want []RevisionAge
	}{
		"its own":           {owner, ages, ages},
		"too many":          {owner, many, many[1:]},
		"another cluster":   {datadir.Identity{ClusterID: 9, Member: 2, Incarnation: 3}, ages, nil},
		"another member":    {datadir.Identity{ClusterID: 1, Member: 9, Incarnation: 3}, ages, nil},
		"another directory": {datadir.Identity{ClusterID: 1, Member: 2, Incarnation: 9}, ages, nil},
		"a negative age":    {owner, []RevisionAge{{2, -1}}, nil},
		"a later is older":  {owner, []RevisionAge{{2, 1}, {3, 2}}, nil},
		"a revision twice":  {owner, []RevisionAge{{2, 2}, {2, 1}}, nil},
	} {
		disk, dir := nosyncfs.OS(), t.TempDir()
		if _, err := ReadRevisionAges(disk, dir, owner); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("without a file: %v", err)
		}
		if err := WriteRevisionAges(disk, dir, owner, test.written); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadRevisionAges(disk, dir, test.reader); err != nil || !slices.Equal(got, test.want) {
			t.Errorf("%s: got %d ages, %v", name, len(got), err)
		}
	}
	name := datadir.RevisionAgesFile.Name
	i := slices.IndexFunc(datadir.Table(), func(e datadir.Entry) bool { return e.Name == name })
	if got := datadir.Table()[i].VoidAfter; got != datadir.NewCluster|datadir.NewIncarnation {
		t.Errorf("the table says that the file is void after the events %03b", got)
	}
}
