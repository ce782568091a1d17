package report

import (
	"bytes"
	"encoding/xml"
	"errors"
	"math"
	"regexp"
	"strings"
	"testing"
)

func TestReportText(t *testing.T) {
	var results Report
	for _, round := range [][2]float64{{100, 150}, {2000, 4000}, {400, 200}} {
		results.Add(Section{"put", 1, "clients"}, "rate", "old", round[0])
		results.Add(Section{"put", 1, "clients"}, "rate", "new", round[1])
	}
	results.Add(Section{Title: "watch"}, "rate", "old", 0.25)
	results.Add(Section{Title: "watch"}, "bytes", "old", math.NaN())
	var out bytes.Buffer
	results.WriteText(&out)
	if !strings.Contains(out.String(), "Unavailable on this machine or file system: bytes") {
		t.Errorf("the unavailable metric is not named:\n%s", &out)
	}
	const want = "put, 1 client old new ratio rate 400 (100..2,000) 200 (150..4,000) 1.50 (0.50..2.00) " +
		"watch old rate 0.25"
	if got := strings.Join(strings.Fields(out.String()), " "); !strings.HasSuffix(got, want) {
		t.Errorf("got\n%s", &out)
	}
}

func TestDayChart(t *testing.T) {
	var results Report
	for _, metric := range []string{DayCPU, DayMemory, DayWritten} {
		results.Add(Section{Title: DaySection + "idle"}, metric, "etcd", 4)
		results.Add(Section{Title: DaySection + "idle"}, metric, "balsa",
			map[string]float64{DayCPU: 1, DayMemory: 6, DayWritten: 2}[metric])
	}
	svg, err := results.DayChart()
	if err := errors.Join(err, xml.Unmarshal(svg, new(any))); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`class="less".*>0.25<`, `class="more".*>1.50<`, `>0.50<`, ">idle<"} {
		if !regexp.MustCompile(want).Match(svg) {
			t.Errorf("the chart lacks %s:\n%s", want, svg)
		}
	}
}
