package backup_test

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/server/offline/backup"
)

// versions are the versions of etcd that testdata has samples of. testdata/make.sh makes the samples.
var versions = []string{"3.4.23", "3.5.36", "3.6.16", "3.7.3"}

func sample(t testing.TB, name string) io.Reader {
	t.Helper()
	f, err := os.Open(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	r, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// snapshotOf returns the file that etcdctl of this version has saved.
func snapshotOf(t testing.TB, version string) []byte {
	t.Helper()
	b, err := io.ReadAll(sample(t, version+"-snapshot.gz"))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// unpackDataDir unpacks the data directory of an etcd that was killed.
func unpackDataDir(t testing.TB, version string) string {
	t.Helper()
	dir := t.TempDir()
	r := tar.NewReader(sample(t, version+"-folder.tar.gz"))
	for {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		path := filepath.Join(dir, filepath.Clean("/"+h.Name))
		if err == nil && h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o700)
		} else if err == nil {
			var b []byte
			b, err = io.ReadAll(r)
			err = errors.Join(err, os.WriteFile(path, b, 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func save(t testing.TB, b []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "snapshot")
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestSamples: the data that each etcd version stored has the same hash in Balsa as in etcd.
func TestSamples(t *testing.T) {
	for _, version := range versions {
		text, err := os.ReadFile(filepath.Join("testdata", version+".txt"))
		if err != nil {
			t.Fatal(err)
		}
		var snapshot, dir uint32
		if _, err := fmt.Sscanf(string(text), "snapshot %d\nfolder %d", &snapshot, &dir); err != nil {
			t.Fatal(err)
		}
		saved := snapshotOf(t, version)
		for _, c := range []struct {
			what, path string
			hash       uint32
			entries    int
		}{
			{"snapshot", save(t, saved), snapshot, 0},
			{"without its sum", save(t, saved[:len(saved)-32]), snapshot, 0},
			{"folder", unpackDataDir(t, version), dir, 21},
		} {
			store, info, err := backup.Read(c.path, backup.Options{})
			if err != nil {
				t.Errorf("%s, %s: %v", version, c.what, err)
				continue
			}
			if info.Hash != c.hash || info.Leases != 1 || info.Compacted != 20 || info.Version[:3] != version[:3] ||
				info.Entries < c.entries {
				t.Errorf("%s, %s: %+v, want hash %d", version, c.what, info, c.hash)
			}
			leased := 0
			for _, l := range store.LeasesAfter(0, 9) {
				leased += len(store.LeaseKeys(l.ID))
			}
			if want := 1 + c.entries/21; leased != want {
				t.Errorf("%s, %s: %d keys have a lease, want %d", version, c.what, leased, want)
			}
		}
	}
}

// TestSkipValuesMakesTheSameChecks uses a file without a checksum, which would reveal every change.
func TestSkipValuesMakesTheSameChecks(t *testing.T) {
	saved := snapshotOf(t, "3.7.3")
	bare := saved[:len(saved)-32]
	for at := 0; at < len(bare); at += 61 {
		b := append([]byte(nil), bare...)
		b[at] ^= 0x55
		path := save(t, b)
		_, want, wantErr := backup.Read(path, backup.Options{FileHash: true, SkipHash: true})
		_, got, err := backup.Read(path, backup.Options{FileHash: true, SkipValues: true})
		if got != want || (err == nil) != (wantErr == nil) || err == nil && got.FileHash == 0 {
			t.Fatalf("byte %d: got %+v, %v; want %+v, %v", at, got, err, want, wantErr)
		}
	}
}

// TestCorrupt: a saved file with a single changed byte is rejected. Any other corruption is an error too, and never a
// panic.
func TestCorrupt(t *testing.T) {
	saved := snapshotOf(t, "3.7.3")
	for at := 0; at < len(saved); at += 997 {
		b := append([]byte(nil), saved...)
		b[at] ^= 4
		if _, _, err := backup.Read(save(t, b), backup.Options{}); err == nil {
			t.Errorf("a file with byte %d changed was accepted", at)
		}
	}
	for _, b := range [][]byte{nil, saved[:len(saved)-1], saved[:512], make([]byte, 8192), []byte("something else")} {
		if _, _, err := backup.Read(save(t, b), backup.Options{}); err == nil {
			t.Errorf("%d bytes are accepted", len(b))
		}
	}
	// Without a checksum corruption can go undetected, but it never crashes the process.
	bare := saved[:len(saved)-32]
	for at := 0; at < len(bare); at += 61 {
		b := append([]byte(nil), bare...)
		b[at] ^= 0x55
		_, _, _ = backup.Read(save(t, b), backup.Options{})
	}
}
