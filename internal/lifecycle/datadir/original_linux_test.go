package datadir

import (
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
		isV1             bool
		want             Provenance
	}{
		{"", touch, false, IsOriginal},
		{"", touch, true, IsOriginal},
		{"", "mv d e; mv e d", false, IsOriginal},
		{"", "sleep 0.02; cp -a d e; rm -r d; cp -a e d", false, IsCopy},
		{"", "sleep 0.02; cp -a d e; rm -r d; cp -a e d", true, IsCopy},
		{"", "cp -al d e; rm -r d; mv e d", false, IsCopy},
		{"cp -a d e", "cp -a e/. d", false, IsCopy},
		{"", "rm d/original", false, MayBeCopy},
	} {
		work, files := t.TempDir(), nosyncfs.OS()
		if osfile.BirthTime(work) == 0 {
			t.Skip("the file system has no birth times")
		}
		dir := work + "/d"
		sh := func(script string) { check(t, exec.Command("sh", "-ec", "cd \"$0\"; "+script, work).Run()) }
		check(t, files.MkdirAll(dir))
		_, err := NextEpoch(files, dir, 1)
		check(t, err, MarkOriginal(files, dir))
		sh(c.running)
		check(t, MarkOriginal(files, dir))
		if f, _ := fingerprintOf(dir); c.isV1 {
			check(t, originalFileV1.Write(files, dir, f.body()[:originalFileV1.BodyBytes]))
		}
		sh(c.stopped)
		if got := ProvenanceOf(files, dir); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

// TestReusedInodeNumbers: a copy can get the inode numbers of an original that was deleted.
func TestReusedInodeNumbers(t *testing.T) {
	at := func(changed, born int64) fingerprint { return fingerprint{1, changed, born, 2, 3} }
	for _, c := range []struct {
		recorded, found fingerprint
		want            Provenance
	}{
		{at(20, 10), at(40, 10), IsOriginal},
		{at(20, 10), at(40, 30), IsCopy},
		{at(20, 10), at(5, 5), IsCopy}, // the clock was set back
		{at(20, 0), at(40, 10), IsOriginal},
		{at(20, 0), at(40, 30), IsCopy},
		{at(20, 0), at(20, 0), IsOriginal},
		{at(20, 0), at(40, 0), MayBeCopy},
		{at(20, 0), fingerprint{9, 40, 0, 2, 3}, IsCopy},
		{at(20, 0), at(40, 20), IsOriginal},
		{at(20, 10), at(40, 15), IsCopy},
		{at(20, 10), at(40, 0), MayBeCopy},
		{at(20, 10), fingerprint{9, 20, 10, 2, 3}, IsCopy},
		{at(20, 10), fingerprint{1, 20, 10, 9, 3}, IsCopy},
		{at(20, 10), fingerprint{1, 20, 10, 2, 9}, IsCopy},
		{at(20, 10), fingerprint{1, 20, 10, 0, 0}, IsOriginal},
		{fingerprint{1, 20, 10, 0, 0}, at(20, 10), IsOriginal},
	} {
		if got := c.found.compare(parseFingerprint(c.recorded.body())); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
