package ratelog

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestDedup(t *testing.T) {
	var out strings.Builder
	q := NewDedup(slog.New(slog.NewTextHandler(&out, nil)))
	q.Warn("refused", "from", "a")
	q.Warn("refused", "from", "a")
	q.Warn("refused", "from", "b")
	if strings.Count(out.String(), "from=a") != 1 || strings.Count(out.String(), "from=b") != 1 {
		t.Errorf("log:\n%s", &out)
	}
	now := time.Now()
	for _, c := range []struct {
		after      time.Duration
		suppressed int
		ok         bool
	}{
		{0, 0, true}, {time.Second, 0, false}, {2 * time.Second, 0, false},
		{dedupPeriod, 2, true}, {dedupPeriod + time.Second, 0, false},
	} {
		if suppressed, ok := q.allow("key", now.Add(c.after)); suppressed != c.suppressed || ok != c.ok {
			t.Errorf("after %v: %d, %v", c.after, suppressed, ok)
		}
	}
	for _, minute := range []time.Duration{2, 3} {
		logged := 0
		for i := range 10 * dedupKeysMax {
			if _, ok := q.allow(fmt.Sprint(i), now.Add(minute*dedupPeriod)); ok {
				logged++
			}
		}
		if logged != dedupKeysMax {
			t.Errorf("%d different lines are logged in a minute, want %d", logged, dedupKeysMax)
		}
	}
}

func TestLimiter(t *testing.T) {
	for single, burst := range map[bool]int{false: Burst, true: 1} {
		synctest.Test(t, func(t *testing.T) {
			l := Limiter{Single: single}
			var got []string
			write := func(_ string, args ...any) { got = append(got, fmt.Sprint(slices.Clone(args))) }
			for range burst + 3 {
				l.Log(write, "event")
			}
			time.Sleep(time.Until(l.WindowEnd()))
			l.Log(write, "event")
			want := append(slices.Repeat([]string{"[]"}, burst), "[others-since-the-last-line 3]")
			if !slices.Equal(got, want) {
				t.Errorf("logged %q, want %q", got, want)
			}
		})
	}
}
