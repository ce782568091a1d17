package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"
	_ "time/tzdata" // a container may have none
)

var testNow = time.Date(2026, 1, 2, 14, 0, 0, 0, time.FixedZone("", 2*3600))

func TestParseTime(t *testing.T) {
	for want, texts := range map[string][]string{
		"2026-01-02T11:50:00Z": {
			"2026-01-02T11:50:00Z", "2026-01-02t11:50z", " 2026-01-02  11:50:00 UTC", "2026-01-02 13:50",
			"2026-01-02T13:50:00", "2026-01-02T12:50:00+01:00", "2026-01-02 6:50:00 -0500 EST", "2026-01-02 12:50+01",
			"1767354600", "@1767354600", "10m ago", "-10m", "10 minutes ago", "9m60s ago", "10 MIN AGO",
			"13:50", "11:50:00 UTC", "1767354600000", "Fri Jan  2 11:50:00 UTC 2026", "Fri Jan  2 11:50:00 AM UTC 2026",
			"Fri, 02 Jan 2026 12:50:00 +0100",
		},
		"2026-01-02T11:50:00.25Z": {"2026-01-02T11:50:00.25Z", "2026-01-02 13:50:00,250", "1767354600.25"},
		"2026-01-01T22:00:00Z":    {"2026-01-02", "0.5d 2h ago"},
		"2026-01-02T12:00:00Z":    {"now"},
		"2025-12-26T12:00:00Z":    {"1w ago"},
		"": {
			"", "-", "ago", "10m", "-10", "-10m ago", "1 month ago", "1234", "20260102", "1M ago", "-1M",
			"2026-02-30", "2026-01-02 25:00", "2026-01-02 11:50 CST", "2026-01-02-11:50", "9999999999d ago",
		},
	} {
		for _, text := range texts {
			got := ""
			if at, err := ParseTime(text, testNow); err == nil {
				got = at.UTC().Format(time.RFC3339Nano)
			}
			if got != want {
				t.Errorf("%q: got %q, want %q", text, got, want)
			}
		}
	}
}

func TestParseTimeAroundDaylightSaving(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"2026-10-25 02:30": "2026-10-25T02:30:00+02:00 or 2026-10-25T02:30:00+01:00", "2026-03-29 02:30": "does not " +
			"exist",
		"2026-10-25 01:59": "01:59:00 +0200", "2026-10-25 03:00": "03:00:00 +0100", "2026-10-25 02:30+01": "+0100",
	} {
		if got := fmt.Sprint(ParseTime(text, testNow.In(berlin))); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func FuzzParseTime(f *testing.F) {
	f.Add("1h 30m")
	f.Add("2026-01-02 11:50:00.1 +0100")
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = ParseTime(text, testNow)
		if at, err := ParseTime(text+" ago", testNow); err == nil && at.After(testNow) {
			t.Errorf("%q ago is in the future: %v", text, at)
		}
	})
}
