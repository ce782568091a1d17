package diagnosis

import (
	"strings"
	"testing"
)

// TestShortVoter: a finding says that writes stop only if the other voters are no quorum with space.
func TestShortVoter(t *testing.T) {
	short := func(r *Report) { r.Disk.Free, r.Disk.Surplus = 1e8, -2e8 }
	low := func(r *Report) { r.Disk.Free, r.Disk.Surplus = 4e8, 1e8 }
	for name, test := range map[string]struct {
		n2, n3   func(*Report)
		severity Severity
		want     string
	}{
		"one is short":   {func(*Report) {}, short, Warning, "writes continue, and only n3 stops"},
		"another is low": {low, short, Warning, "writes continue, and only n3 stops"},
		"two are low":    {low, low, Warning, "n3 is almost full. Writes stop when"},
		"two are short":  {short, short, Critical, "n3 is full, so it rejects writes"},
	} {
		reports := healthy()
		test.n2(reports[1])
		test.n3(reports[2])
		d, isFound := Diagnose(surveyOf(reports), Options{}), false
		for _, f := range d.Findings {
			isFound = isFound || f.Severity == test.severity && strings.Contains(f.Problem, test.want)
		}
		if !isFound || d.Healthy {
			t.Errorf("%s: %+v", name, d)
		}
	}
}
