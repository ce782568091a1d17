package cli

import (
	"cmp"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// TimeFormats describes what ParseTime accepts, for help texts.
const TimeFormats = `"2026-01-02T15:04:05Z", "2026-01-02 15:04" (local time), Unix seconds or "10m ago"`

var (
	// At least 9 digits: a year, a date such as 20260102 or a small revision is not taken for a time in 1970.
	unixTime = regexp.MustCompile(`^@?(\d{9,10})(?:\.(\d{1,9}))?$`)
	// The name after an offset is what Go prints. Alone, a name such as CST is ambiguous.
	dateTime = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)(?:[T ](\d\d?:\d\d)(:\d\d(?:[.,]\d+)?)?)? ?` +
		`(?:(Z|UTC|GMT)|([+-]\d\d):?(\d\d)?(?: [A-Z]{3,5})?)?$`)
	ageTerm = regexp.MustCompile(`^(\d+(?:\.\d+)?) ?([A-Z]+) ?`)
)

var ageUnits = map[string]time.Duration{
	"MS": time.Millisecond,
	"S":  time.Second, "SEC": time.Second, "SECS": time.Second, "SECOND": time.Second, "SECONDS": time.Second,
	"M": time.Minute, "MIN": time.Minute, "MINS": time.Minute, "MINUTE": time.Minute, "MINUTES": time.Minute,
	"H": time.Hour, "HOUR": time.Hour, "HOURS": time.Hour,
	"D": 24 * time.Hour, "DAY": 24 * time.Hour, "DAYS": 24 * time.Hour,
}

// ParseTime parses a time that a user has typed: see TimeFormats. A time without a zone is in now's zone, so callers
// print the result with its zone. The error is an InputError.
func ParseTime(text string, now time.Time) (time.Time, error) {
	s := strings.ToUpper(strings.Join(strings.Fields(text), " "))
	if m := unixTime.FindStringSubmatch(s); m != nil {
		seconds, _ := strconv.ParseInt(m[1], 10, 64) // the expression matches only digits
		nanos, _ := strconv.ParseInt((m[2] + "000000000")[:9], 10, 64)
		return time.Unix(seconds, nanos).In(now.Location()), nil
	}
	if t, ok := parseDateTime(s, now.Location()); ok {
		return t, nil
	}
	if age, ok := parseAge(s); ok {
		return now.Add(-age), nil
	}
	return time.Time{}, InputError("cannot parse the time %q: use %s", text, TimeFormats)
}

func parseDateTime(s string, zone *time.Location) (time.Time, bool) {
	m := dateTime.FindStringSubmatch(s)
	if m == nil || strings.HasSuffix(s, " AGO") { // it would pass for the name of a zone
		return time.Time{}, false
	}
	layout, value := "2006-01-02T15:04:05", m[1]+"T"+cmp.Or(m[2], "00:00")+cmp.Or(m[3], ":00")
	switch {
	case m[4] != "":
		zone = time.UTC
	case m[5] != "" && m[2] == "": // 2026-01-02-15:04 is not midnight at an offset
		return time.Time{}, false
	case m[5] != "":
		layout, value = time.RFC3339, value+m[5]+":"+cmp.Or(m[6], "00")
	}
	t, err := time.ParseInLocation(layout, value, zone)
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
		m := ageTerm.FindStringSubmatch(rest)
		if m == nil || ageUnits[m[2]] == 0 {
			return 0, false
		}
		n, _ := strconv.ParseFloat(m[1], 64) // infinite if it overflows
		age, rest = age+n*float64(ageUnits[m[2]]), rest[len(m[0]):]
	}
	return time.Duration(age), age < math.MaxInt64
}
