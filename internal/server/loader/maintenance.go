package loader

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/suggest"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// maintenance has the settings for automatic compaction and corruption checks.
var maintenance = group{"Compaction and corruption checks", []Setting{
	wordSetting("auto-compaction-mode", "periodic",
		"retain history by age (periodic) or by number of revisions (revision)", []string{"periodic", "revision"},
		func(c *Server) *string { return &c.compactionMode }).onOverride(harmlessUnlessInFile),
	newSetting("auto-compaction-retention", "0", "history to retain: a duration (hours without a unit) or a number of "+
		"revisions; 0: no automatic compaction",
		kindRetention, nil, (*Server).setRetention).onOverride(harmlessUnlessInFile),
	newSetting("scrub-interval", datadir.DefaultScrubInterval.String(),
		"interval at which the checksums of all files are verified; 0: never",
		kindDuration, nil, func(c *Server, v string) (err error) {
			if c.ScrubInterval, err = time.ParseDuration(v); c.ScrubInterval == 0 {
				c.ScrubInterval = -1
			}
			return err
		}).onOverride(harmlessUnlessInFile),
	timeSetting("corrupt-check-time", "0s", "interval at which the leader compares the data of all members; 0: never",
		kindDuration, func(c *Server) *time.Duration { return &c.CorruptCheckInterval }).
		onOverride(harmlessUnlessInFile),
	timeSetting("compact-hash-check-time", "1m0s",
		"interval at which the leader compares the hashes of compacted revisions; needs CompactHashCheck",
		kindDuration, func(c *Server) *time.Duration { return &c.compactHashCheck }).onOverride(harmlessUnlessInFile),
	newSetting("feature-gates", "", "InitialCorruptCheck=true: compare the data with the peers' before serving; "+
		"CompactHashCheck=true: enable --compact-hash-check-time", kindList, nil, applyGates).
		onOverride(harmlessUnlessInFile),
}}

var kindRetention = kind{"retention", "duration or number", func(v string) (string, error) { return ParseNumber(v) }}

// setRetention must run after the mode is set, which decides what the value means.
func (c *Server) setRetention(v string) error {
	if v == "" {
		return nil
	}
	n, err := strconv.ParseInt(v, 10, 64)
	isNumber := err == nil && n >= 0
	if c.compactionMode == "revision" {
		const advice = "is not a number of revisions: use one such as 1000, or set --auto-compaction-mode periodic " +
			"for a duration"
		if _, err := time.ParseDuration(v); !isNumber && err == nil {
			return &substitute{reason: advice} // etcd keeps one revision per nanosecond, so it never compacts
		}
		if !isNumber {
			return errors.New(advice)
		}
		c.CompactionRevisions = n
		return nil
	}
	if isNumber {
		if n > int64(math.MaxInt64/time.Hour) {
			return &substitute{reason: "is too many hours: use fewer, or a duration with a unit, such as 30m"}
		}
		if n >= 1000 {
			c.notes = append(c.notes, fmt.Sprintf("--auto-compaction-retention %d keeps old revisions for %d hours: "+
				"to keep that many revisions, set --auto-compaction-mode revision", n, n))
		}
		c.CompactionPeriod = time.Duration(n) * time.Hour
		return nil
	}
	text, err := parseDuration(v)
	if err != nil || n < 0 {
		return errors.New("is not a duration: use a number of hours, or a unit such as 30m")
	}
	c.CompactionPeriod, err = time.ParseDuration(text)
	return err
}

// ignoredGates are etcd's feature gates for things that Balsa does in another way, or does not have.
var ignoredGates = map[string]string{
	"StopGRPCServiceOnDefrag": "has no effect in Balsa", "TxnModeWriteWithSharedBuffer": "has no effect in Balsa",
	"SetMemberLocalAddr": "is not supported yet", "FastLeaseKeepAlive": "has no effect in Balsa",
	"PriorityRequest": "has no effect in Balsa",
	"LeaseCheckpoint": "is not supported yet", "LeaseCheckpointPersist": "is not supported yet",
}

func applyGates(c *Server, v string) error {
	gates := map[string]bool{}
	for gate := range strings.SplitSeq(v, ",") {
		name, value, _ := strings.Cut(gate, "=")
		if name = strings.TrimSpace(name); name == "" {
			continue
		}
		on, err := ParseBool(value)
		if err != nil {
			return fmt.Errorf("has no valid value for %s: use %s=true or %s=false", name, name, name)
		}
		switch idle, known := ignoredGates[name]; {
		case slices.Contains([]string{"InitialCorruptCheck", "CompactHashCheck", "AllAlpha", "AllBeta"}, name):
			gates[name] = on == "true"
		case !known:
			c.notes = append(c.notes, fmt.Sprintf("--feature-gates: unknown gate %s%s: ignored",
				name, suggest.DidYouMean(name, []string{"InitialCorruptCheck", "CompactHashCheck"}, "")))
		case on == "true":
			c.notes = append(c.notes, fmt.Sprintf("--feature-gates: %s %s: ignored", name, idle))
		}
	}
	enabled := func(name string) bool { // both checks are alpha features in etcd
		on, isSet := gates[name]
		return on || !isSet && gates["AllAlpha"]
	}
	c.InitialCorruptCheck = enabled("InitialCorruptCheck")
	if enabled("CompactHashCheck") {
		c.CompactHashCheckInterval = c.compactHashCheck
	}
	return nil
}

// renamed maps flags from before etcd 3.7 to the settings that replace them.
var renamed = map[string]string{
	"experimental-corrupt-check-time":             "corrupt-check-time",
	"experimental-compact-hash-check-time":        "compact-hash-check-time",
	"experimental-max-learners":                   "max-learners",
	"experimental-watch-progress-notify-interval": "watch-progress-notify-interval",
	"experimental-initial-corrupt-check":          "feature-gates",
	"experimental-compact-hash-check-enabled":     "feature-gates",
	"experimental-warning-unary-request-duration": "warning-unary-request-duration",
}

// renamedGates are flags that have become feature gates.
var renamedGates = map[string]string{
	"experimental-initial-corrupt-check":      "InitialCorruptCheck",
	"experimental-compact-hash-check-enabled": "CompactHashCheck",
}

// rename copies the values of renamed flags to their replacements, unless those are set.
func rename(values map[string]sourcedValue) {
	gates := values["feature-gates"]
	for _, old := range slices.Sorted(maps.Keys(renamed)) {
		name := renamed[old]
		g, ok := values[old]
		gate := renamedGates[old]
		switch {
		case !ok || g.value == "":
		case gate != "" && !strings.Contains(gates.value, gate):
			now := values[name]
			if now.origin == fromDefault {
				now = sourcedValue{"", g.origin, g.where}
			}
			now.value = strings.TrimPrefix(now.value+","+gate+"="+g.value, ",")
			values[name] = now
		case gate == "" && values[name].origin == fromDefault:
			values[name] = g
		}
	}
}
