package timeline

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
)

var descriptions = map[Kind]string{
	Election:          "{name} won the election for term {term}",
	Transfer:          "Leadership was transferred to {name} (term {term})",
	FirstLeader:       "{name} is the leader in term {term}",
	LeaderLost:        "{name} lost contact with the leader",
	LeaderBack:        "{name} is in contact with the leader again, after {duration}",
	Start:             "{name} started",
	Crash:             "{name} crashed or was killed, within 10 s of this time",
	Stop:              "{name} shut down",
	PeerDown:          "{name} became unreachable",
	PeerBack:          "{name} is reachable again",
	MemberAdded:       "{name} was added at {text}",
	MemberRemoved:     "{name} was removed from the cluster",
	MemberPromoted:    "{name} was promoted to a voter",
	AlarmRaised:       "The {text} alarm was raised for {name}",
	AlarmCleared:      "The {text} alarm of {name} was cleared",
	Corruption:        "{name} found corrupt data",
	Repaired:          "{name} repaired its corrupt data",
	Resumed:           "{name} resumed with a reverted data directory",
	SnapshotInstalled: "{name} installed a snapshot from the leader",
	SnapshotSaved:     "A client saved a snapshot from {name} in {duration}",
	Backup:            "{name} took a full backup",
	BackupFailing:     "Backups on {name} started failing",
	BackupResumed:     "Backups on {name} resumed",
	BackupGap:         "The backup archive has a gap: {name} compacted entries before they were archived",
	BackupRevert:      "{name} found that the backup archive has log entries that the cluster lacks",
	DiskStalled:       "The disk of {name} stalled",
	DiskFull:          "The disk of {name} is full",
	DiskRecovered:     "The disk of {name} recovered after {duration}",
	ClockJump:         "The clock of {name} jumped by {peak}",
	Pause:             "{name} did not run for {peak} (process or VM paused, or no CPU)",
	SlowFsync:         "A WAL fsync on {name} took {peak}",
	SlowApply:         "{name} took {peak} to apply a write",
	SlowPeer:          "A round trip to {name} took {peak}",
}

// describe returns a sentence without its period.
func (t *timeline) describe(e Event) string {
	text := cmp.Or(descriptions[e.Kind], "{name}: "+string(e.Kind)) // a peer may run a later release
	switch {
	case e.Kind == Election && e.Duration >= 100*time.Millisecond:
		text += ", after {duration} without a leader"
	case e.Kind == LeaderLost && t.leaderAt(e.At) == e.Member:
		text = "{name} stepped down as the leader"
		if t.lackedQuorum(e.Member, e.At) {
			text += ", because it lost its quorum"
		}
	case e.Kind == Crash && e.Duration > 0:
		text = "{name} crashed or was killed, within {duration} of this time"
	case e.Kind == Stop && e.Text != "":
		text = "{name} stopped because {text}"
	case e.Kind == Start:
		if e.Text != "" {
			text += " with version {text}"
		}
		if e.Duration > 0 {
			text += ", after {duration} of downtime"
		}
	case e.Kind.isPeriod() && e.Duration > 2*e.Peak:
		text += ", with repeated delays for {duration}"
	}
	return strings.NewReplacer(
		"{name}", t.name(e.Member, e.Name), "{term}", strconv.FormatUint(e.Term, 10), "{text}", e.Text,
		"{duration}", formatDuration(e.Duration), "{peak}", formatDuration(e.Peak),
	).Replace(text)
}

func formatDuration(d time.Duration) string {
	switch size := d.Abs(); {
	case size < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case size < 10*time.Second:
		return fmt.Sprintf("%.1f s", d.Seconds())
	case size < 2*time.Minute:
		return fmt.Sprintf("%.0f s", d.Seconds())
	case size < 2*time.Hour:
		return fmt.Sprintf("%.0f min", d.Minutes())
	}
	return fmt.Sprintf("%.1f h", d.Hours())
}
