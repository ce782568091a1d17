package asynclog

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
)

// slowOutput takes delay for each line, and writes none before resume.
type slowOutput struct {
	strings.Builder
	delay  time.Duration
	resume time.Time
}

func (o *slowOutput) Write(b []byte) (int, error) {
	time.Sleep(max(o.delay, time.Until(o.resume)))
	return o.Builder.Write(b)
}

var bare = &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey || a.Key == slog.LevelKey {
		return slog.Attr{}
	}
	return a
}}

func text(w io.Writer) slog.Handler { return slog.NewTextHandler(w, bare) }

const reportFormat = "msg=\"dropped log lines: the log output was blocked or too slow\" lines=%d\n"

func TestFullQueueKeepsNewestLinesAndLastError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const kept, excess = queueBytesMax / (lineBytesMin + 1), 10
		out := &slowOutput{resume: time.Now().Add(time.Minute)}
		log, flush := New(text(out))
		log.Info("first")
		synctest.Wait()
		log.Error("older")
		log.Error("last")
		var want strings.Builder
		fmt.Fprintf(&want, "msg=first\n"+reportFormat+"msg=last\n", excess+1)
		for i := range kept + excess {
			log.With("i", i).Info("x")
			if i >= excess {
				fmt.Fprintf(&want, "msg=x i=%d\n", i)
			}
		}
		time.Sleep(time.Second)
		if Dropped(log) != excess+1 || Blocked(log) != time.Second {
			t.Errorf("dropped %d lines, blocked for %v", Dropped(log), Blocked(log))
		}
		time.Sleep(time.Minute)
		flush()
		if out.String() != want.String() || Blocked(log) != 0 {
			t.Errorf("blocked for %v, after\n%.300s", Blocked(log), out)
		}
	})
}

func TestFlush(t *testing.T) {
	const x, failed = "msg=x\n", "msg=failed\n"
	all := strings.Repeat(x, 9) + failed + x
	for name, c := range map[string]struct {
		delay, takes time.Duration
		want         string
	}{
		"fast":    {time.Millisecond, 11 * time.Millisecond, all},
		"slow":    {1500 * time.Millisecond, 6 * time.Second, x + x + fmt.Sprintf(reportFormat, 8) + failed},
		"blocked": {time.Minute, FlushTimeout, x + fmt.Sprintf(reportFormat, 9) + failed},
	} {
		synctest.Test(t, func(t *testing.T) {
			out, other, start := &slowOutput{delay: c.delay}, &slowOutput{}, time.Now()
			log, flush := New(text(out), text(other))
			for range 9 {
				log.Info("x")
			}
			log.Error("failed")
			log.Info("x")
			flush()
			flush()
			if time.Since(start) != c.takes || other.String() != all {
				t.Errorf("%s: took %v, and the other output has\n%s", name, time.Since(start), other)
			}
			time.Sleep(time.Hour)
			flush()
			if out.String() != c.want {
				t.Errorf("%s: got\n%swant\n%s", name, out, c.want)
			}
		})
	}
}

type counter struct{ N int }

type valuer struct{ *counter }

func (v valuer) LogValue() slog.Value { return slog.IntValue(v.N) }

func TestFlushKeepsARemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &slowOutput{delay: time.Second}
		log, _ := New(text(out))
		for range 9 {
			log.Info("x")
		}
		log.Info("stopped", "cause", condition.Sentinel(condition.Removed, "removed"))
		log.Info("x")
		if Flush(log); !strings.HasSuffix(out.String(), "msg=stopped cause=removed\n") {
			t.Errorf("got\n%s", out)
		}
	})
}

func TestAttributesMayChangeAfterLogging(t *testing.T) {
	asJSON := func(w io.Writer) slog.Handler { return slog.NewJSONHandler(w, bare) }
	for _, format := range []func(io.Writer) slog.Handler{text, asJSON} {
		synctest.Test(t, func(t *testing.T) {
			got, want := &slowOutput{delay: time.Millisecond}, &strings.Builder{}
			log, flush := New(format(got))
			log = Tee(log, format(want)).WithGroup("g")
			c, list, b, m, ip := &counter{1}, []string{"a"}, []byte("a"), map[string]int{"a": 1}, net.IP{1, 2, 3, 4}
			log.Info("keeps the output busy")
			log.Debug("disabled")
			log.Info("x", "pointer", c, "valuer", valuer{c}, "list", list, "bytes", b, slog.Group("h", "map", m),
				"ip", ip, "error", errors.New("e"), "nil", nil, "scalar", time.May)
			c.N, list[0], b[0], m["a"], ip[0] = 2, "b", 'b', 2, 2
			flush()
			if got.String() != want.String() {
				t.Errorf("got\n%swant\n%s", got, want)
			}
		})
	}
}

func TestWrapAddsNoSecondQueue(t *testing.T) {
	log, _ := Wrap(nil)
	log = Tee(log, slog.DiscardHandler).With("a", 1)
	if again, _ := Wrap(log); again != log {
		t.Error("wrapped twice")
	}
}

func TestFailedWriteIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		r.Close()
		log, flush := New(text(w))
		log.Info("x")
		flush()
		if Dropped(log) != 1 {
			t.Errorf("dropped %d lines", Dropped(log))
		}
	})
}
