package loader

import (
	"fmt"
	"strings"
	"testing"
)

// TestUpkeepSettings: users of etcd write these settings in several ways, and each has its meaning.
func TestUpkeepSettings(t *testing.T) {
	for _, test := range []struct {
		args, file string
		want       string // period, revisions, corrupt check, check of compactions, initial check
		warn, fail string
	}{
		{want: "0s 0 0s 0s false"},
		{args: "--auto-compaction-retention 1", want: "1h0m0s 0 0s 0s false"},
		{args: "--auto-compaction-retention=5s", want: "5s 0 0s 0s false"},
		{args: "--auto-compaction-mode periodic --auto-compaction-retention 1h30m", want: "1h30m0s 0 0s 0s false"},
		{args: "--auto-compaction-mode revision --auto-compaction-retention 1000", want: "0s 1000 0s 0s false"},
		{args: "--auto-compaction-retention 1000 --auto-compaction-mode=Revision", want: "0s 1000 0s 0s false"},
		{args: "--auto-compaction-retention 0 --auto-compaction-mode revision", want: "0s 0 0s 0s false"},
		{args: "--auto-compaction-retention 0h", want: "0s 0 0s 0s false"},
		{file: "auto-compaction-mode: periodic\nauto-compaction-retention: \"8\"", want: "8h0m0s 0 0s 0s false"},
		{file: "auto-compaction-mode: revision\nauto-compaction-retention: 1e+03", want: "0s 1000 0s 0s false"},
		{args: "--auto-compaction-retention 1000", want: "1000h0m0s 0 0s 0s false",
			warn: "keeps old revisions for 1000 hours"},
		{args: "--auto-compaction-retention 1d",
			fail: `--auto-compaction-retention "1d" is not a duration: use a number of hours`},
		{args: "--auto-compaction-retention -1", fail: "is not a duration"},
		{args: "--auto-compaction-mode revision --auto-compaction-retention many",
			fail: "is not a number of revisions"},
		{args: "--auto-compaction-mode none", fail: "must be periodic or revision"},

		{args: "--corrupt-check-time 1h", want: "0s 0 1h0m0s 0s false"},
		{file: "corrupt-check-time: 3600000000000", want: "0s 0 1h0m0s 0s false"},
		{args: "--feature-gates=InitialCorruptCheck=true", want: "0s 0 0s 0s true"}, // as kubeadm writes it
		{args: "--feature-gates=InitialCorruptCheck=true,CompactHashCheck=true", want: "0s 0 0s 1m0s true"},
		{args: "--compact-hash-check-time 5s --feature-gates=CompactHashCheck=True", want: "0s 0 0s 5s false"},
		{args: "--compact-hash-check-time 5s", want: "0s 0 0s 0s false"},
		{args: "--feature-gates=LeaseCheckpoint=true,PriorityRequest=false", want: "0s 0 0s 0s false",
			warn: "--feature-gates: LeaseCheckpoint is not supported yet: ignored"},
		{args: "--feature-gates=InitialCorrupCheck=true", want: "0s 0 0s 0s false",
			warn: "unknown gate InitialCorrupCheck"},
		{args: "--feature-gates=InitialCorruptCheck", fail: "use InitialCorruptCheck=true or"},

		{args: "--experimental-initial-corrupt-check --experimental-corrupt-check-time 2h",
			want: "0s 0 2h0m0s 0s true"},
		{args: "--experimental-initial-corrupt-check=true --experimental-compact-hash-check-enabled=true " +
			"--experimental-compact-hash-check-time 7s", want: "0s 0 0s 7s true"},
		{args: "--experimental-initial-corrupt-check=false", want: "0s 0 0s 0s false"},
		{args: "--experimental-initial-corrupt-check=true --feature-gates=InitialCorruptCheck=false",
			want: "0s 0 0s 0s false"},
		{args: "--experimental-corrupt-check-time 2h --corrupt-check-time 3h", want: "0s 0 3h0m0s 0s false"},
		{args: "--experimental-corrupt-check-time x", fail: `--experimental-corrupt-check-time "x" is not a duration`},
	} {
		c, warnings, err := read(t, strings.Fields(test.args), nil, test.file)
		name := test.args + test.file
		if test.fail != "" {
			if err == nil || !strings.Contains(err.Error(), test.fail) {
				t.Errorf("%s: %v, want %s", name, err, test.fail)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		s := c.Settings
		if got := fmt.Sprint(s.CompactionPeriod, s.CompactionRevisions, s.CorruptCheckInterval,
			s.CompactHashCheckInterval, s.InitialCorruptCheck); got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
		if got := strings.Join(warnings, "; "); !strings.Contains(got, test.warn) || test.warn == "" && got != "" {
			t.Errorf("%s: warnings: %s, want: %s", name, got, test.warn)
		}
	}
}
