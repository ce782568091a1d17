package audit

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// testLog is a log in a directory of its own.
type testLog struct {
	*Log
	t         *testing.T
	path      string
	serverLog bytes.Buffer          // read it after synctest.Wait
	full      atomic.Pointer[error] // if set, the disk is full and returns this error
}

func open(t *testing.T, change func(*Config)) *testLog {
	l := &testLog{t: t, path: filepath.Join(t.TempDir(), "new", "audit.log")}
	checkSpace := func(int64) error {
		if why := l.full.Load(); why != nil {
			return *why
		}
		return nil
	}
	c := Config{File: l.path, Bytes: BytesMin, Member: "m", CheckSpace: checkSpace,
		Logger: slog.New(slog.NewTextHandler(&l.serverLog, nil))}
	if change != nil {
		change(&c)
	}
	var err error
	if l.Log, err = Open(c); err != nil {
		t.Fatal(err)
	}
	return l
}

// add logs calls with the keys from first to last.
func (l *testLog) add(first, last int) {
	for n := first; n <= last; n++ {
		l.Add(&Entry{Method: "Put", Range: Range{Key: fmt.Appendf(nil, "%07d", n)}})
	}
}

// keys returns the keys in the log, oldest first, and -N for a line that reports N missing lines.
func (l *testLog) keys() (all []int) {
	for n := filesMax; n >= 0; n-- {
		b, err := os.ReadFile((&files{path: l.path}).numbered(n))
		if err != nil {
			continue
		}
		for line := range strings.Lines(string(b)) {
			var key int
			if _, rest, ok := strings.Cut(line, `"key":"`); ok {
				fmt.Sscanf(rest, "%07d", &key)
			} else if _, rest, ok := strings.Cut(line, `"missing":`); ok {
				fmt.Sscanf(rest, "%d", &key)
				key = -key
			}
			if key == 0 || !strings.HasSuffix(line, "}\n") {
				l.t.Fatalf("%q is not a line of this log", line)
			}
			all = append(all, key)
		}
	}
	return all
}

// expect checks that the log has the keys from first to last, followed by a report of the missing lines.
func (l *testLog) expect(first, last, missing int) {
	l.t.Helper()
	all := l.keys()
	if missing > 0 {
		if len(all) == 0 || all[len(all)-1] != -missing {
			l.t.Fatalf("the log does not say that %d are missing: it ends with %v", missing, all[max(0, len(all)-3):])
		}
		all = all[:len(all)-1]
	}
	if len(all) != last-first+1 || all[0] != first || all[len(all)-1] != last {
		l.t.Fatalf("%d lines from %v, want those from %d to %d", len(all), all[:min(3, len(all))], first, last)
	}
	for i, key := range all {
		if key != first+i {
			l.t.Fatalf("line %d has key %d", i, key)
		}
	}
}

func TestLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := open(t, nil)
		l.add(1, 10)
		time.Sleep(flushInterval)
		synctest.Wait()
		l.expect(1, 10, 0)
		l.add(11, 12)
		l.Close()
		l.Close()
		l.expect(1, 12, 0) // Close flushed the last lines
		l.add(13, 13)
		if written, missing := l.Lines(); written != 12 || missing != 1 {
			t.Errorf("%d lines written, %d missing", written, missing)
		}
	})
}

// TestRotation: the files never exceed their size limit, and the newest lines are kept.
func TestRotation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := open(t, nil)
		const all = 30000 // 90 bytes each
		for n := 0; n < all; n += 3000 {
			l.add(n+1, n+3000)
			time.Sleep(2 * flushInterval)
		}
		l.Close()
		keys := l.keys()
		l.expect(keys[0], all, 0)
		var bytes int64
		names, _ := filepath.Glob(l.path + "*")
		for _, name := range names {
			at, err := os.Stat(name)
			if err != nil {
				t.Fatal(err)
			}
			bytes += at.Size()
		}
		if bytes > BytesMin || bytes < BytesMin/2 || len(names) != filesMax {
			t.Errorf("%d files with %d bytes", len(names), bytes)
		}
	})
}

// TestSmallerLog: after the size limit is lowered, the next start frees the excess space.
func TestSmallerLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := open(t, nil)
		for n := 1; n < filesMax; n++ {
			if err := os.WriteFile(l.files.numbered(n), make([]byte, BytesMin/4), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		l.Close()
		again, err := Open(l.config)
		if err != nil {
			t.Fatal(err)
		}
		again.Close()
		if names, _ := filepath.Glob(l.path + ".*"); len(names) != 3 {
			t.Errorf("there are %v", names)
		}
	})
}

// TestFullDisk: while the disk is full nothing blocks, memory is bounded, and the log reports what is missing.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := open(t, func(c *Config) { c.Bytes = 64 << 20 })
		errFull := errors.New("no space")
		l.full.Store(&errFull)
		l.add(1, 10) // these are retried
		time.Sleep(2 * flushInterval)
		l.add(11, 100000)
		if len(l.queue) > queueBytesMax {
			t.Errorf("%d bytes wait", len(l.queue))
		}
		_, missing := l.Lines()
		if missing < 10000 || missing > 90000 {
			t.Errorf("%d lines are missing", missing)
		}
		time.Sleep(10 * time.Second)
		l.full.Store(nil)
		time.Sleep(retryInterval + 2*flushInterval)
		synctest.Wait()
		l.expect(1, 100000-int(missing), int(missing))
		if out := l.serverLog.String(); strings.Count(out, "\n") != 2 || !strings.Contains(out, `error="no space"`) {
			t.Errorf("the server's own log has\n%s", out)
		}
		l.Close()
	})
}

// TestCloseOnAFullDisk: a server that stops does not wait for the disk.
func TestCloseOnAFullDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := open(t, nil)
		errFull := errors.New("no space")
		l.full.Store(&errFull)
		l.add(1, 10)
		started := time.Now()
		l.Close()
		if took := time.Since(started); took > closeTimeout {
			t.Errorf("it took %v", took)
		}
		synctest.Wait()
		logged := l.serverLog.String()
		if written, missing := l.Lines(); written != 0 || missing != 10 || !strings.Contains(logged, "missing=10") {
			t.Errorf("%d written, %d missing:\n%s", written, missing, logged)
		}
	})
}

// TestTornLine: after a host crash the last line may be incomplete. jq would stop at it.
func TestTornLine(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := open(t, nil)
		l.add(1, 3)
		l.Close()
		for _, torn := range []string{`{"time":"2026`, strings.Repeat("x", lineBytesMax)} {
			f, err := os.OpenFile(l.path, os.O_APPEND|os.O_WRONLY, 0)
			if err != nil {
				t.Fatal(err)
			}
			f.WriteString(torn)
			f.Close()
			again, err := Open(l.config)
			if err != nil {
				t.Fatal(err)
			}
			again.Close()
			l.expect(1, 3, 0)
		}
	})
}

// TestMovedLog: external tools such as logrotate move logs away, and expect a new file at the same path.
func TestMovedLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := open(t, nil)
		l.add(1, 3)
		time.Sleep(2 * flushInterval)
		if err := os.Rename(l.path, l.path+"-of-yesterday"); err != nil {
			t.Fatal(err)
		}
		l.add(4, 5)
		l.Close()
		l.expect(4, 5, 0)
	})
}

func TestLogsThatCannotBe(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "a file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []Config{
		{File: filepath.Dir(file), Bytes: BytesMin},
		{File: file + "/log", Bytes: BytesMin},
		{File: file, Bytes: BytesMin - 1},
	} {
		if l, err := Open(c); err == nil {
			l.Close()
			t.Errorf("%+v is a log", c)
		} else {
			t.Log(err)
		}
	}
}

// TestLargeEntries: operations continue on further lines, beyond the queue's bound but within the entry's own. A
// rejected call gets one line.
func TestLargeEntries(t *testing.T) {
	t.Parallel()
	o := Operation{"put", Range{Key: make([]byte, textBytesMax)}} // 5 KiB in the log
	for _, test := range []struct {
		outcome            Outcome
		operations         int
		bytesMin, bytesMax int
		whole              bool
	}{
		{OK, 1000, queueBytesMax, entryBytesMax, true},
		{Failed, 4000, entryBytesMax, entryBytesMax + 2*lineBytesMax, false},
		{Refused, 1000, 1, 2 * lineBytesMax, false},
	} {
		l := &Log{}
		l.Add(&Entry{Outcome: test.outcome, Operations: slices.Repeat([]Operation{o}, test.operations)})
		n := bytes.Count(l.queue, []byte(`"operation":`))
		if size := len(l.queue); size < test.bytesMin || size > test.bytesMax || (n == test.operations) != test.whole ||
			countLines(l.queue) != l.lines {
			t.Errorf("%s: %d of %d operations in %d bytes", test.outcome, n, test.operations, size)
		}
	}
}

// TestClosedPipe: lines count as missing at once, and the next reader learns how many.
func TestClosedPipe(t *testing.T) {
	t.Parallel()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	r.Close()
	l := &Log{config: Config{Logger: slog.New(slog.DiscardHandler)}, files: &files{file: w}}
	l.closing = make(chan struct{})
	close(l.closing) // interrupts a write that waits for the pipe
	l.write([]byte("1\n2\n"), 2)
	l.write([]byte("3\n"), 1)
	path := filepath.Join(t.TempDir(), "reader")
	if l.files.file, err = os.Create(path); err != nil {
		t.Fatal(err)
	}
	defer l.files.close()
	l.write([]byte("4\n"), 1)
	l.write([]byte("5\n"), 1)
	got, _ := os.ReadFile(path)
	if written, missing := l.Lines(); written != 2 || missing != 3 || !bytes.HasSuffix(got, []byte(":3}\n4\n5\n")) {
		t.Errorf("%d written, %d missing: %q", written, missing, got)
	}
}
