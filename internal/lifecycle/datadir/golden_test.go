package datadir

import (
	"encoding/binary"
	"encoding/hex"
	"reflect"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/base/osfile"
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
			manifestFile.Encode(Manifest{Identity: identity, PreviousIDs: []uint64{7}, Unfinished: true}.body()),
			"42414c5341494432887766554433221103000000000000001032547698badcfe01000000010000000700000000000000aa6414b6"},
		{"promise", promiseFile.Encode(u64(uint64(time.Second))), "42414c534150523100ca9a3b00000000896696ba"},
		{"original", originalFile.Encode(fingerprint{1, 2, 3, 4, 5, osfile.FileID{Inode: 6, Born: 7}}.body()),
			"42414c53414f4733" + "0100000000000000" + "0200000000000000" + "0300000000000000" + "0400000000000000" +
				"0500000000000000" + "0600000000000000" + "0700000000000000" + "198200dc"},
		{"original of 0.8.1", originalFileV2.Encode(fingerprint{1, 2, 3, 4, 5, osfile.FileID{}}.body()[:40]),
			"42414c53414f4732" + "0100000000000000" +
				"0200000000000000" + "0300000000000000" + "0400000000000000" + "0500000000000000" + "6b0d81d4"},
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

// TestManifest: version 2 of the identity file round-trips, and version 1 is still readable. A binary that knows only
// version 1 rejects version 2 as an unknown format.
func TestManifest(t *testing.T) {
	identity := Identity{ClusterID: 9, Member: 3, Incarnation: 5}
	for _, m := range []Manifest{
		{Identity: identity, PreviousIDs: []uint64{7}},
		{Identity: identity, PreviousIDs: []uint64{7, 8}, Unfinished: true, Forced: true},
		{Identity: identity, PreviousIDs: make([]uint64, PreviousIDsMax), Forced: true},
	} {
		b := manifestFile.Encode(m.body())
		if got, err := decodeManifest(b); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("%+v is read back as %+v, %v", m, got, err)
		}
		_, err := decodeIdentity(b)
		if err == nil || err.Error() != "it is not an identity file of this version, or it is corrupt" {
			t.Errorf("a version 1 reader returns %v", err)
		}
		for i := range min(len(b), 60) {
			b[i]++
			if _, err := decodeManifest(b); err == nil {
				t.Errorf("corruption of byte %d is not detected", i)
			}
			if _, err := decodeManifest(b[:i]); err == nil {
				t.Errorf("a file truncated to %d bytes is accepted", i)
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
		t.Error("version 2 without previous cluster IDs is accepted")
	}
}
