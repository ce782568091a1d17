package alerts

import (
	"encoding/json"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
)

// panel is a panel of a dashboard, with its queries for Prometheus.
type panel struct {
	Title       string
	Description string
	Type        string
	Panels      []panel // the panels of a row
	Targets     []struct{ Expr, LegendFormat string }
	FieldConfig struct{ Defaults struct{ Unit string } }
}

type dashboard struct {
	Title         string
	Uid           string
	SchemaVersion int
	Panels        []panel
	Rows          []panel // used before Grafana 8
}

func readDashboard(t *testing.T, text []byte) dashboard {
	t.Helper()
	var d dashboard
	if err := json.Unmarshal(text, &d); err != nil {
		t.Fatal(err)
	}
	return d
}

// all returns the panels that have queries, including those nested in rows.
func (d dashboard) all() (all []panel) {
	var add func(some []panel)
	add = func(some []panel) {
		for _, p := range some {
			if len(p.Targets) > 0 {
				all = append(all, p)
			}
			add(p.Panels)
		}
	}
	add(d.Panels)
	add(d.Rows)
	return all
}

// variables substitutes Grafana's query variables with their values for these tests' scrapes.
var variables = strings.NewReplacer("$cluster", job, "$__rate_interval", "2m", "$__range", "1h", "$instance", ".*")

var (
	unknown     = regexp.MustCompile(`\$[a-z_{]`)
	legendLabel = regexp.MustCompile(`{{ *(\w+) *}}`)
)

// checkPanels checks that each query of each panel has returned a number at some time in the history.
func checkPanels(t *testing.T, h *history, d dashboard) {
	t.Helper()
	panels := d.all()
	if len(panels) == 0 {
		t.Errorf("the dashboard %q has no panels", d.Title)
	}
	for _, p := range panels {
		for _, target := range p.Targets {
			expr := variables.Replace(target.Expr)
			if unknown.MatchString(expr) {
				t.Errorf("%q, panel %q: a variable is unknown: %s", d.Title, p.Title, expr)
			}
			if len(h.lines(t, expr)) == 0 {
				t.Errorf("%q, panel %q: no data: %s", d.Title, p.Title, expr)
			}
		}
	}
}

// lines returns the series in a query's result that have at least one number.
func (h *history) lines(t *testing.T, expr string) (lines []labels.Labels) {
	t.Helper()
	m, err := h.queryAll(t.Context(), expr)
	if err != nil {
		t.Errorf("%s: %v", expr, err)
	}
	for _, s := range m {
		if slices.ContainsFunc(s.Floats, func(p promql.FPoint) bool { return !math.IsNaN(p.F) }) {
			lines = append(lines, s.Metric)
		}
	}
	return lines
}

// checkHelp checks what an operator needs to understand the dashboard: each panel has a description and a unit,
// and each line has a legend with its labels.
func checkHelp(t *testing.T, h *history, d dashboard) {
	t.Helper()
	for _, p := range d.all() {
		if p.Description == "" || p.FieldConfig.Defaults.Unit == "" {
			t.Errorf("panel %q lacks a description or a unit", p.Title)
		}
		for _, target := range p.Targets {
			if target.LegendFormat == "" {
				t.Errorf("panel %q lacks a legend", p.Title)
			}
			lines := h.lines(t, variables.Replace(target.Expr))
			for _, label := range legendLabel.FindAllStringSubmatch(target.LegendFormat, -1) {
				if !slices.ContainsFunc(lines, func(l labels.Labels) bool { return l.Has(label[1]) }) {
					t.Errorf("panel %q: the legend names the label %s, which no line has: %v", p.Title, label[1], lines)
				}
			}
		}
	}
}
