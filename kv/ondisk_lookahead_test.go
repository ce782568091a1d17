package kv

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
)

// TestLongBatchOnDisk: a store that looks ahead answers as the model does, also in a batch of several parts.
func TestLongBatchOnDisk(t *testing.T) {
	o := newOnDiskTest(t, anyDisk(), 1)
	defer o.store.Close()
	for i := range 2*lookAheadMax + 10 {
		if i < 200 || i%lookAheadMax > lookAheadMax-5 {
			o.add()
			continue
		}
		c := put(fmt.Sprint(i%50), "value")
		o.log, o.want = append(o.log, c), append(o.want, applyOne(o.memory, c))
		o.model.apply(c)
	}
	o.apply()
	o.compare()
}

// findsDisk notes which keys are looked for.
type findsDisk struct {
	Disk
	keys *[]string
}

type findsReader struct {
	DiskReader
	keys *[]string
}

func (d findsDisk) Read() (DiskReader, error) {
	r, err := d.Disk.Read()
	return findsReader{r, d.keys}, err
}

func (r findsReader) Find(key string, revision int64, value bool) (Stored, bool, error) {
	*r.keys = append(*r.keys, key)
	return r.DiskReader.Find(key, revision, value)
}

// TestLookAhead: the disk is asked for each key of a batch once, in the order of keys, whether it has the key or not.
func TestLookAhead(t *testing.T) {
	var asked []string
	s, err := Open(findsDisk{newMemDisk(), &asked}, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	applyOne(s.Store, put("b", "old"))
	applyOne(s.Store, put("x", "pushes the other out of the cache"))
	asked = nil
	var batch []logEntry
	for _, c := range []Command{
		put("d", "1"), txn(TxnRequest{Success: []Op{putOp("c", "2"), putOp("a", "3")}}), put("b", "4"), put("d", "5"),
	} {
		batch = append(batch, balsa.NewEntry[Command, Response](0, 0, c, nil))
	}
	if err := s.Apply(slices.Values(batch)); err != nil {
		t.Fatal(err)
	}
	if want := []string{"a", "b", "c", "d"}; !slices.Equal(asked, want) {
		t.Errorf("the disk is asked for %q, want %q", asked, want)
	}
}

// TestNoLookAheadWhileCached: after a batch that the cache had all keys for, keys are looked up as they come. One that
// was not there ends that.
func TestNoLookAheadWhileCached(t *testing.T) {
	var asked []string
	s, err := Open(findsDisk{newMemDisk(), &asked}, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for _, test := range []struct{ puts, want string }{
		{"dcba", "abcd"}, {"dcba", ""}, {"hgfe", "hgfe"}, {"lkji", "ijkl"},
	} {
		var batch []logEntry
		for _, key := range test.puts {
			batch = append(batch, balsa.NewEntry[Command, Response](0, 0, put(string(key), "v"), nil))
		}
		asked = nil
		if err := s.Apply(slices.Values(batch)); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(asked, ""); got != test.want {
			t.Errorf("puts of %q: the disk is asked for %q, want %q", test.puts, got, test.want)
		}
	}
}
