package waiting

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/server/platform"
)

func diskWaiterOf(t *testing.T, f *fakeDisk) *diskWaiter {
	return &diskWaiter{disk: &platform.Disk{Dir: t.TempDir(), Measure: f.measure}, log: slog.New(slog.DiscardHandler)}
}

// TestAwaitFreeSpace: the wait ends once the reserve is free or the context is done, and lasts at least as long as
// requested.
func TestAwaitFreeSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeDisk{}
		w := diskWaiterOf(t, f)
		time.AfterFunc(time.Hour, func() { f.free.Store(fakeReserve - 1) })
		time.AfterFunc(2*time.Hour-diskPollInterval/2, func() { f.free.Store(fakeReserve) })
		started := time.Now()
		if err := w.wait(t.Context(), time.Minute); err != nil || time.Since(started) != 2*time.Hour {
			t.Errorf("after %v: %v", time.Since(started), err)
		}
		started = time.Now()
		if err := w.wait(t.Context(), time.Minute); err != nil || time.Since(started) != time.Minute {
			t.Errorf("with free space, after %v: %v", time.Since(started), err)
		}
		w.next = 1 << 20
		if r := w.disk.Tightest(w.next); r.Surplus() >= 0 {
			t.Errorf("a member that stopped voluntarily restarts too early: %+v", r)
		}
		f.free.Store(0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if err := w.wait(ctx, 0); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("without free space: %v", err)
		}
	})
}

// TestFreeSpaceToRestart: a member that stopped voluntarily waits until its disk is well clear of the alarm threshold.
// Any other member waits only for the reserve.
func TestFreeSpaceToRestart(t *testing.T) {
	r := platform.DiskStatus{DiskSpace: platform.DiskSpace{Total: 512 << 20}, Needs: fakeReserve + 1000}
	left := fmt.Errorf("this member has stopped: %w", &platform.DiskFullError{Status: r})
	if w := newDiskWaiter(platform.NoDisk(), nil, left); w.next != 1000+fakeReserve/4 {
		t.Errorf("it waits for %d bytes beyond the reserve", w.next)
	}
	if w := newDiskWaiter(platform.NoDisk(), nil, syscall.ENOSPC); w.next != 0 {
		t.Errorf("after a failed write, it waits for %d bytes beyond the reserve", w.next)
	}
}

// TestDiskWaitProbes: probes report that the process is alive, and why it is not ready.
func TestDiskWaitProbes(t *testing.T) {
	f := &fakeDisk{}
	f.free.Store(3 << 20)
	h := diskWaiterOf(t, f).probes().handler()
	for _, test := range []struct {
		path string
		code int
		text string
	}{
		{"/livez", 200, "ok"},
		{"/readyz", 503, DiskFullPrefix + "the disk is full"},
		{"/readyz", 503, "has 3 MiB free, and this member starts again when there are 64 MiB"},
		{"/health", 503, `"health":"false","reason":"the disk is full`},
		{"/health?serializable=true", 200, `"health":"true"`},
		{"/metrics", 200, "balsa_disk_needed_bytes 6.7108864e+07"},
		{"/v3/kv/range", 503, "the disk is full"},
	} {
		r := httptest.NewRecorder()
		h.ServeHTTP(r, httptest.NewRequest(http.MethodGet, test.path, nil))
		if r.Code != test.code || !strings.Contains(r.Body.String(), test.text) {
			t.Errorf("%s: %d %s", test.path, r.Code, r.Body)
		}
	}
}

func TestVoluntaryStopIsDiskFull(t *testing.T) {
	if err := error(&platform.DiskFullError{}); !errors.Is(err, platform.ErrDiskFull) || !platform.IsDiskFull(err) {
		t.Errorf("%v is not reported as a full disk", err)
	}
}

// fakeDisk is a disk of 512 MiB, of which 64 are the reserve.
type fakeDisk struct{ free atomic.Int64 }

const fakeReserve = 64 << 20

func (f *fakeDisk) measure(string) (platform.DiskSpace, error) {
	return platform.DiskSpace{Free: f.free.Load(), Total: 512 << 20}, nil
}

// TestDiskWaitReason: a member names the resource that it lacks, or else the error of its write.
func TestDiskWaitReason(t *testing.T) {
	w := newDiskWaiter(platform.NewDisk(t.TempDir()), nil,
		&fs.PathError{Op: "write", Path: "wal-1", Err: syscall.EDQUOT})
	for want, space := range map[string]platform.DiskSpace{
		"has 0 MiB free":           {Total: 1 << 30, TotalInodes: 200},
		"has 0 of 200 inodes free": {Free: 1 << 30, Total: 1 << 30, TotalInodes: 200},
		syscall.EDQUOT.Error():     {Free: 1 << 30, Total: 1 << 30},
	} {
		w.disk.Measure = func(string) (platform.DiskSpace, error) { return space, nil }
		r := httptest.NewRecorder()
		w.probes().handler().ServeHTTP(r, httptest.NewRequest(http.MethodGet, "/readyz", nil))
		if got := r.Body.String(); !strings.HasPrefix(got, DiskFullPrefix) || !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
