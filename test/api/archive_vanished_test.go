package api_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
)

func (a *archived) expectVanished() {
	a.t.Helper()
	if s := a.Leader().Node().Status().Archive; !strings.Contains(s.Error, "now has none") || !s.Newest.IsZero() {
		a.t.Fatalf("the status is %+v", s)
	}
}

// TestEmptiedBucket: it stays empty, whoever leads, until a backup is requested. The first leader is lost before any
// follower has looked at the bucket again.
func TestEmptiedBucket(t *testing.T) {
	withArchive(t, 3, balsa.Archive{}, func(t *testing.T, a *archived) {
		for len(a.bucket.Names("full/")) == 0 {
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(100 * time.Millisecond)
		a.Leader().Kill()
		a.bucket.Remove(a.bucket.Names("")...)
		a.write(10)
		time.Sleep(time.Minute)
		a.expectVanished()
		if names := a.bucket.Names(""); len(names) > 0 {
			t.Fatalf("the bucket has %v", names)
		}
		if err := a.Leader().Node().ArchiveNow(t.Context()); err != nil {
			t.Fatal(err)
		}
		a.write(5)
		time.Sleep(time.Minute)
		a.expectHealthy(15)
		if s := a.Follower().Node().Status().Archive; s.Error != "" {
			t.Errorf("a follower's status is %+v", s)
		}
	})
}

// TestUnmountedArchive: nothing is written below the mount point, also after a restart. Backups continue once the
// volume is back, and start in another directory.
func TestUnmountedArchive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "archive")
		a := &archived{t: t, archive: &balsa.Archive{Store: balsa.DirStore(dir)}}
		restart := func() {
			a.Member(1).Stop()
			a.Member(1).Start()
		}
		a.bootstrap(1)
		a.write(10)
		if err := errors.Join(os.Rename(dir, dir+".volume"), os.Mkdir(dir, 0o700)); err != nil {
			t.Fatal(err)
		}
		a.write(10)
		a.expectVanished()
		restart()
		a.write(10)
		a.expectVanished()
		if err := errors.Join(os.Remove(dir), os.Rename(dir+".volume", dir)); err != nil { // it must be empty
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		a.expectHealthy(30)

		a.archive = &balsa.Archive{Store: balsa.DirStore(t.TempDir())}
		restart()
		a.write(10)
		time.Sleep(3 * time.Second)
		a.expectHealthy(40)
	})
}
