package cli

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
)

// TimeFormats describes what ParseTime accepts, for help texts.
const TimeFormats = `"2026-01-02T15:04:05Z", "2026-01-02 15:04" (local time), Unix seconds or "10m ago"`

var (
	// At least 9 digits, so that a year, a date such as 20260102 or a small revision is not read as a time in 1970.
	unixTime   = lazyregexp.New(`^@?(\d{9,10})(?:\.(\d{1,9}))?$`)
	unixMillis = lazyregexp.New(`^@?(\d{10})(\d{3})$`)
	timeOfDay  = lazyregexp.New(`^\d\d?:\d\d`)
	// Other tools read a capital M as months.
	capitalM = lazyregexp.New(`\d ?M(?:[^A-Za-z]|$)`)
	// Go prints a zone name after the offset. Without an offset, a name such as CST is ambiguous.
	dateTime = lazyregexp.New(`^(\d{4}-\d\d-\d\d)(?:[T ](\d\d?:\d\d)(:\d\d(?:[.,]\d+)?)?)? ?` +
		`(?:(Z|UTC|GMT)|([+-]\d\d):?(\d\d)?(?: [A-Z]{3,5})?)?$`)
	ageTerm = lazyregexp.New(`^(\d+(?:\.\d+)?) ?([A-Z]+) ?`)
)

var ageUnits = map[string]time.Duration{
	"MS": time.Millisecond,
	"S":  time.Second, "SEC": time.Second, "SECS": time.Second, "SECOND": time.Second, "SECONDS": time.Second,
	"M": time.Minute, "MIN": time.Minute, "MINS": time.Minute, "MINUTE": time.Minute, "MINUTES": time.Minute,
	"H": time.Hour, "HOUR": time.Hour, "HOURS": time.Hour,
	"D": 24 * time.Hour, "DAY": 24 * time.Hour, "DAYS": 24 * time.Hour,
	"W": 7 * 24 * time.Hour, "WEEK": 7 * 24 * time.Hour, "WEEKS": 7 * 24 * time.Hour,
}

// dateLayouts are what date -u and date -R print, in capitals.
var dateLayouts = []string{
	"Mon Jan 2 15:04:05 UTC 2006", "Mon Jan 2 03:04:05 PM UTC 2006", "Mon 2 Jan 15:04:05 UTC 2006",
	"Mon, 2 Jan 2006 15:04:05 -0700", "Mon, 2 Jan 2006 15:04:05 GMT",
}

// ParseTime parses a time that a user has typed: see TimeFormats. A time without a zone is in now's zone, so callers
// print the result with its zone. The error is an InputError.
func ParseTime(text string, now time.Time) (time.Time, error) {
	s := strings.ToUpper(strings.Join(strings.Fields(text), " "))
	if timeOfDay().MatchString(s) {
		s = now.Format(time.DateOnly) + " " + s
	}
	if m := unixTime().FindStringSubmatch(unixMillis().ReplaceAllString(s, "$1.$2")); m != nil {
		seconds, _ := strconv.ParseInt(m[1], 10, 64) // the expression matches only digits
		nanos, _ := strconv.ParseInt((m[2] + "000000000")[:9], 10, 64)
		return time.Unix(seconds, nanos).In(now.Location()), nil
	}
	if t, ok := parseDateTime(s); ok {
		return inZone(t, s, now.Location())
	}
	for _, layout := range dateLayouts {
		if t, err := time.Parse(layout, s); err == nil {
			return t, nil
		}
	}
	if age, ok := parseAge(s); ok && capitalM().MatchString(text) {
		return time.Time{}, InputError(`%q may mean minutes or months: use "m" for minutes, or days such as "30d"`,
			text)
	} else if ok {
		return now.Add(-age), nil
	}
	return time.Time{}, InputError("cannot parse the time %q: use %s", text, TimeFormats)
}

// inZone interprets the wall-clock time in zone, unless s has its own zone. It rejects a time that daylight saving time
// skips or repeats.
func inZone(wall time.Time, s string, zone *time.Location) (time.Time, error) {
	if m := dateTime().FindStringSubmatch(s); m[4] != "" || m[5] != "" {
		return wall, nil
	}
	var found []time.Time
	for _, near := range []time.Duration{-24 * time.Hour, 24 * time.Hour} {
		_, offset := wall.Add(near).In(zone).Zone()
		t := wall.Add(-time.Duration(offset) * time.Second).In(zone)
		if _, actual := t.Zone(); actual == offset && !slices.ContainsFunc(found, t.Equal) {
			found = append(found, t)
		}
	}
	switch len(found) {
	case 0:
		return time.Time{}, InputError("%s does not exist in the local time zone, whose clocks skip it: use UTC", s)
	case 2:
		return time.Time{}, InputError("%s occurs twice in the local time zone: use %s or %s", s,
			found[0].Format(time.RFC3339), found[1].Format(time.RFC3339))
	}
	return found[0], nil
}

// parseDateTime treats a time without a zone as UTC.
func parseDateTime(s string) (time.Time, bool) {
	m := dateTime().FindStringSubmatch(s)
	if m == nil || strings.HasSuffix(s, " AGO") { // AGO would match as a zone name
		return time.Time{}, false
	}
	layout, value := "2006-01-02T15:04:05", m[1]+"T"+cmp.Or(m[2], "00:00")+cmp.Or(m[3], ":00")
	switch {
	case m[5] != "" && m[2] == "": // 2026-01-02-15:04 is not midnight at an offset
		return time.Time{}, false
	case m[5] != "":
		layout, value = time.RFC3339, value+m[5]+":"+cmp.Or(m[6], "00")
	}
	t, err := time.Parse(layout, value)
	return t, err == nil
}

func parseAge(s string) (time.Duration, bool) {
	rest, ok := strings.CutSuffix(s, " AGO")
	if !ok {
		rest, ok = strings.CutPrefix(s, "-")
	}
	if !ok || rest == "" {
		return 0, s == "NOW"
	}
	var age float64
	for rest != "" {
		m := ageTerm().FindStringSubmatch(rest)
		if m == nil || ageUnits[m[2]] == 0 {
			return 0, false
		}
		n, _ := strconv.ParseFloat(m[1], 64) // infinite if it overflows
		age, rest = age+n*float64(ageUnits[m[2]]), rest[len(m[0]):]
	}
	return time.Duration(age), age < math.MaxInt64
}
