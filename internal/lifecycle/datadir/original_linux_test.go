package datadir

import (
	"os"
	"os/exec"
	"testing"

	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
)

// TestProvenance runs one script while the member runs, and one after it has stopped.
func TestProvenance(t *testing.T) {
	const touch = `sleep 0.02; chmod -R go-rwx d; chown -R "$(id -u)" d; find d -exec touch -t 200001010000 {} +`
	for _, c := range []struct {
		running, stopped string
		old              *File // the version of the record, unless it is the current one
		want             Provenance
	}{
		{"", touch, nil, IsOriginal},
		{"", touch, &originalFileV1, IsOriginal},
		{"", touch, &originalFileV2, IsOriginal},
		{"", "mv d e; mv e d", nil, IsOriginal},
		{"", "sleep 0.02; cp -a d e; rm -r d; cp -a e d", nil, IsCopy},
		{"", "sleep 0.02; tar -cf t d; rm -r d; tar -xf t", nil, IsCopy},
		{"cp -a d e", "cp -a e/. d", nil, IsCopy},
		{"", "sleep 0.02; cp -a d e; rm -r d; cp -a e d", &originalFileV1, MayBeCopy},
		{"", "sleep 0.02; cp -a d e; rm -r d; cp -a e d", &originalFileV2, MayBeCopy},
		{"", "cp -al d e; rm -r d; mv e d", nil, MayBeCopy},
		{"", "mkdir e; mv d/* e; rmdir d; mv e d", nil, MayBeCopy},
		{"", "cp d/epoch e; mv e d/epoch", nil, MayBeCopy}, // a start has failed, or has repaired the file
		{"", "rm d/original", nil, MayBeCopy},
	} {
		work, files := t.TempDir(), nosyncfs.OS()
		if osfile.IDOf(work).Born == 0 {
			t.Skip("the file system has no birth times")
		}
		dir := work + "/d"
		sh := func(script string) { check(t, exec.Command("sh", "-ec", "cd \"$0\"; "+script, work).Run()) }
		check(t, files.MkdirAll(dir))
		_, err := NextEpoch(files, dir, 1)
		check(t, err, MarkOriginal(files, dir))
		sh(c.running)
		check(t, MarkOriginal(files, dir))
		if f, _ := fingerprintOf(dir); c.old != nil { // in place, as its release has recorded the inode
			check(t, os.WriteFile(dir+"/original", c.old.Encode(f.body()[:c.old.BodyBytes]), 0o600))
		}
		sh(c.stopped)
		if got := ProvenanceOf(files, dir); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

// TestReusedInodeNumbers: a copy can get the inode numbers of an original that was deleted.
func TestReusedInodeNumbers(t *testing.T) {
	of := func(inode uint64, changed, born int64, dir, record uint64) fingerprint {
		return fingerprint{inode, changed, born, dir, record, osfile.FileID{}}
	}
	at := func(changed, born int64) fingerprint { return of(1, changed, born, 2, 3) }
	for _, c := range []struct {
		recorded, found fingerprint
		want            Provenance
	}{
		{at(20, 10), at(40, 10), IsOriginal},
		{at(20, 10), at(40, 30), MayBeCopy},
		{at(20, 10), at(5, 5), MayBeCopy}, // the clock was set back
		{at(20, 0), at(40, 10), IsOriginal},
		{at(20, 0), at(40, 30), MayBeCopy},
		{at(20, 0), at(20, 0), IsOriginal},
		{at(20, 0), at(40, 0), MayBeCopy},
		{at(20, 0), of(9, 40, 0, 2, 3), MayBeCopy},
		{at(20, 0), at(40, 20), IsOriginal},
		{at(20, 10), at(40, 15), MayBeCopy},
		{at(20, 10), at(40, 0), MayBeCopy},
		{at(20, 10), of(9, 20, 10, 2, 3), MayBeCopy},
		{at(20, 10), of(1, 20, 10, 9, 3), MayBeCopy},
		{at(20, 10), of(1, 20, 10, 2, 9), MayBeCopy},
		{at(20, 10), of(1, 20, 10, 0, 0), IsOriginal},
		{of(1, 20, 10, 0, 0), at(20, 10), IsOriginal},
	} {
		if got := c.found.compare(parseFingerprint(c.recorded.body())); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

// TestProofOfACopy: a field that either file system does not keep proves nothing, whatever the other fields say.
func TestProofOfACopy(t *testing.T) {
	type id = osfile.FileID
	for ids, isProof := range map[[2]id]bool{
		{{Inode: 1, Born: 10}, {Inode: 1, Born: 20}}: true,
		{{Inode: 1, Born: 10}, {Inode: 2, Born: 10}}: true,
		{{Inode: 1}, {Inode: 2, Born: 20}}:           true,
		{{Born: 10}, {Born: 20}}:                     true,
		{{Inode: 1, Born: 10}, {Inode: 1, Born: 10}}: false,
		{{Inode: 1, Born: 10}, {Inode: 1}}:           false,
		{{Inode: 1, Born: 10}, {}}:                   false,
		{{}, {Inode: 1, Born: 10}}:                   false,
		{{}, {}}:                                     false,
	} {
		recorded, found := fingerprint{1, 2, 3, 4, 5, ids[0]}, fingerprint{6, 7, 8, 9, 10, ids[1]}
		if got := found.compare(parseFingerprint(recorded.body())); got == IsCopy != isProof {
			t.Errorf("%+v: got %d", ids, got)
		}
	}
	if got := osfile.IDOf("/proc/self/status"); got != (id{}) {
		t.Errorf("an unknown file system has the ID %+v", got)
	}
}
