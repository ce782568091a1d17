package main

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

func TestReportText(t *testing.T) {
	var results report
	for _, round := range [][2]float64{{100, 150}, {2000, 4000}, {400, 200}} {
		results.add(section{"put", 1, "clients"}, "rate", "old", round[0])
		results.add(section{"put", 1, "clients"}, "rate", "new", round[1])
	}
	results.add(section{Title: "watch"}, "rate", "old", 0.25)
	var out bytes.Buffer
	results.writeText(&out)
	const want = "put, 1 client old new ratio rate 400 200 1.50 (0.50..2.00) watch old rate 0.25"
	if got := strings.Join(strings.Fields(out.String()), " "); !strings.HasSuffix(got, want) {
		t.Errorf("got\n%s", &out)
	}
}

// TestReportPage: the plots are right even if a system lacks a section, and if values are zero or far apart.
func TestReportPage(t *testing.T) {
	results := report{Runs: []origin{{"<a & b>", machine{CPU: "<a & b>"}}}}
	for round := range 3 {
		for i, system := range []string{"a", "<b>"} {
			for _, n := range []float64{1, 64, 512}[i:] {
				v := n * float64(round+i+1)
				results.addAll(section{"write", n, "callers"}, system,
					figures{valOps: 1000 * v, valP50: 100 / v, valCPU: 0})
			}
		}
	}
	page := results.page()
	checkPage(t, page)
	if got := bytes.Count(page, []byte("<circle")); got != 15 {
		t.Errorf("got %d points, want 5 for each of 3 metrics", got)
	}
}

// checkPage checks that the page is well formed, loads no external resources, and has its points within the plots.
func checkPage(t *testing.T, page []byte) {
	t.Helper()
	limits := map[string][2]float64{
		"cx": {chartLeft, chartWidth - chartRight}, "cy": {chartTop, chartHeight - chartBottom},
	}
	for d := xml.NewDecoder(bytes.NewReader(page)); ; {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			t.Fatal(err)
		}
		e, _ := token.(xml.StartElement)
		for _, a := range e.Attr {
			v, _ := strconv.ParseFloat(a.Value, 64)
			limit, isLimited := limits[a.Name.Local]
			if a.Name.Local == "src" || a.Name.Local == "href" || strings.Contains(a.Value, "NaN") ||
				strings.Contains(a.Value, "Inf") || isLimited && (v < limit[0] || v > limit[1]) {
				t.Errorf("<%s %s=%q>", e.Name.Local, a.Name.Local, a.Value)
			}
		}
	}
}

func TestDayChart(t *testing.T) {
	var results report
	for _, metric := range []string{dayCPU, dayMemory} {
		results.add(section{Title: daySection + "idle"}, metric, "etcd", 4)
		results.add(section{Title: daySection + "idle"}, metric, "balsa",
			map[string]float64{dayCPU: 1, dayMemory: 6}[metric])
	}
	svg, err := results.dayChart()
	if err := errors.Join(err, xml.Unmarshal(svg, new(any))); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`class="less".*>0.25<`, `class="more".*>1.50<`, ">idle<"} {
		if !regexp.MustCompile(want).Match(svg) {
			t.Errorf("the chart lacks %s:\n%s", want, svg)
		}
	}
}
