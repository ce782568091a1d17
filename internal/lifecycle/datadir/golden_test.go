package datadir

import (
	"encoding/binary"
	"encoding/hex"
	"reflect"
	"testing"
	"time"
)

// u64 is the body of a file that has a single number.
func u64(n uint64) []byte { return binary.LittleEndian.AppendUint64(nil, n) }

// TestGoldenFiles pins the bytes of the data directory's small files.
func TestGoldenFiles(t *testing.T) {
	identity := Identity{ClusterID: 0x1122334455667788, Member: 3, Incarnation: 0xfedcba9876543210}
	for _, c := range []struct {
		name string
		got  []byte
		want string
	}{
		{"identity", identityFile.Encode(identity.body()),
			"42414c5341494431887766554433221103000000000000001032547698badcfe9d0145ee"},
		{"identity of a new cluster",
			manifestFile.Encode(Manifest{Identity: identity, Former: []uint64{7}, Unfinished: true}.body()),
			"42414c5341494432887766554433221103000000000000001032547698badcfe01000000010000000700000000000000aa6414b6"},
		{"promise", promiseFile.Encode(u64(uint64(time.Second))), "42414c534150523100ca9a3b00000000896696ba"},
		{"epoch", epochFile.Encode(u64(1_700_000_000_000_000_000)), "42414c534145503100002a36fe9c97178ccaaa32"},
	} {
		if got := hex.EncodeToString(c.got); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
	if id, err := decodeIdentity(identityFile.Encode(identity.body())); err != nil || id != identity {
		t.Errorf("the identity is read back as %v, %v", id, err)
	}
}

// TestOwner: the second version of the identity file is read back, and the first one is still read. A program that
// knows only the first rejects the second with the error that it has for that.
func TestManifest(t *testing.T) {
	identity := Identity{ClusterID: 9, Member: 3, Incarnation: 5}
	for _, m := range []Manifest{
		{Identity: identity, Former: []uint64{7}},
		{Identity: identity, Former: []uint64{7, 8}, Unfinished: true, Forced: true},
		{Identity: identity, Former: make([]uint64, FormerMax), Forced: true},
	} {
		b := manifestFile.Encode(m.body())
		if got, err := decodeManifest(b); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("%+v is read back as %+v, %v", m, got, err)
		}
		_, err := decodeIdentity(b)
		if err == nil || err.Error() != "it is not an identity file of this version, or it is corrupt" {
			t.Errorf("a program that knows the first version says %v", err)
		}
		for i := range min(len(b), 60) {
			b[i]++
			if _, err := decodeManifest(b); err == nil {
				t.Errorf("byte %d is damaged, and nothing is said", i)
			}
			if _, err := decodeManifest(b[:i]); err == nil {
				t.Errorf("%d bytes of it are read as all", i)
			}
			b[i]--
		}
	}
	got, err := decodeManifest(identityFile.Encode(identity.body()))
	if err != nil || !reflect.DeepEqual(got, Manifest{Identity: identity}) {
		t.Errorf("the first version is read as %+v, %v", got, err)
	}
	none := Manifest{Identity: identity} // is written in the first version
	if _, err := decodeManifest(manifestFile.Encode(none.body())); err == nil {
		t.Error("the second version without former clusters is taken")
	}
}
