package backups

import (
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
)

func TestOverdue(t *testing.T) {
	type status = node.ArchiveStatus
	const never = -1
	at := func(second int) time.Time { return time.Unix(1e9+int64(second), 0) }
	upTo := func(second int) status {
		return status{History: "h", Index: balsa.Index(1e6 + second), Newest: at(second), LastFull: at(-1e4)}
	}
	for name, c := range map[string]struct {
		interval time.Duration
		sample   func(second int) (_ status, leads bool)
		want     int // the first second at which it is overdue
	}{
		"a write after a long idle time": {2, func(s int) (status, bool) {
			a := upTo(0)
			if a.Newest = at(s); s > 900 && s < 904 {
				a.Newest = at(900)
			}
			return a, true
		}, never},
		"a hang":                      {2, func(s int) (status, bool) { return upTo(min(s, 100)), true }, 123},
		"a slow store":                {2, func(s int) (status, bool) { return upTo(s - s%8 - 8), true }, never},
		"a growing backlog":           {2, func(s int) (status, bool) { return upTo(s / 2), true }, 65},
		"a long interval":             {600, func(s int) (status, bool) { return upTo(s - s%605), true }, never},
		"a hang with a long interval": {600, func(int) (status, bool) { return upTo(0), true }, 621},
		"a follower":                  {2, func(int) (status, bool) { return upTo(0), false }, never},
		"a hang after an election":    {2, func(s int) (status, bool) { return upTo(0), s > 800 }, 821},
		"a hang with many elections":  {2, func(s int) (status, bool) { return upTo(0), s/10%2 == 1 }, 50},
		"a hang after a start":        {2, func(int) (status, bool) { return status{}, true }, 21},
		"elections": {2, func(s int) (status, bool) {
			if s%300 < 215 {
				return upTo(s - s%300 - 1), s%300 > 200
			}
			return upTo(s), true
		}, never},
		"a large first backup": {2, func(s int) (status, bool) {
			switch {
			case s < 900:
				return status{History: "h", UploadedBytes: uint64(s / 30)}, true
			case s < 910:
				return upTo(0), true
			}
			return upTo(s), true
		}, never},
		"a first backup that hangs": {2, func(s int) (status, bool) {
			return status{History: "h", UploadedBytes: uint64(min(s, 100))}, true
		}, 146},
		"a first backup that starts over": {2, func(s int) (status, bool) {
			return status{History: "h", UploadedBytes: uint64(s), Error: "denied"}, true
		}, 21},
	} {
		w, got := watchdog{logInterval: c.interval * time.Second}, never
		for s := 0; s < 2000 && got == never; s++ {
			if a, leads := c.sample(s); w.observe(a, leads, at(s)) {
				got = s
			}
		}
		if got != c.want {
			t.Errorf("%s: overdue at second %d, want %d", name, got, c.want)
		}
	}
}
