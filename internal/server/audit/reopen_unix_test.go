//go:build unix

package audit

import (
	"errors"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func (l *testLog) must(errs ...error) {
	l.t.Helper()
	if err := errors.Join(errs...); err != nil {
		l.t.Fatal(err)
	}
}

func TestFailedReopenWritesToTheMovedFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, nil)
		l.must(os.Rename(l.path, l.path+".1"), os.Mkdir(l.path, 0o700))
		l.add(1, 3)
		l.Close()
		l.expect(1, 3, 0)
		if strings.Count(l.serverLog.String(), "failed to reopen") != 1 {
			t.Errorf("want one error, got %s", &l.serverLog)
		}
	})
}

func TestFailedReopenSkipsADeletedFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, nil)
		l.must(os.Remove(l.path), os.Mkdir(l.path, 0o700))
		l.add(1, 3)
		time.Sleep(2 * flushInterval)
		l.must(os.Remove(l.path))
		time.Sleep(2 * retryInterval)
		l.Close()
		l.expect(1, 3, 0)
	})
}

// TestCopyTruncate: an early rotation would rename and delete logrotate's copies.
func TestCopyTruncate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, nil)
		for range 4 {
			l.must(os.Truncate(l.path, 0))
			l.add(1, 1000)
			time.Sleep(2 * flushInterval)
		}
		l.Close()
		if _, err := os.Stat(l.path + ".1"); err == nil {
			t.Error("a file below the size limit was rotated")
		}
	})
}
