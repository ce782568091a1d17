package alerts

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/rulefmt"
)

// alert is an alerting rule. It records since when its condition has held for each series.
type alert struct {
	rulefmt.Rule
	since map[string]time.Time // by the labels in the result of the expression
}

// name returns a name that distinguishes rules with the same alert name but different severities.
func (a *alert) name() string { return a.Alert + " " + a.Labels["severity"] }

// readRules reads the groups in a file of rules, and checks them as Prometheus does when it starts.
func readRules(t *testing.T, text []byte) (all []*alert) {
	t.Helper()
	groups, errs := rulefmt.Parse(text, false, model.UTF8Validation, syntax, slog.New(slog.DiscardHandler))
	for _, err := range errs {
		t.Errorf("the rules are wrong: %v", err)
	}
	if len(errs) > 0 {
		t.FailNow()
	}
	for _, g := range groups.Groups {
		for _, r := range g.Rules {
			all = append(all, &alert{Rule: r, since: map[string]time.Time{}})
		}
	}
	if len(all) == 0 {
		t.Fatal("there are no rules")
	}
	return all
}

// fires returns the series for which the rule fires at the newest scrape: its condition has held for the rule's "for"
// duration.
func (a *alert) fires(t *testing.T, h *history) (firing []string) {
	t.Helper()
	found, err := h.query(t.Context(), a.Expr)
	if err != nil {
		t.Fatalf("%s: %v", a.name(), err)
	}
	now := h.now.Add(-interval)
	holds := map[string]bool{}
	for _, s := range found {
		what := s.Metric.String()
		holds[what] = true
		if _, ok := a.since[what]; !ok {
			a.since[what] = now
		}
		if now.Sub(a.since[what]) >= time.Duration(a.For) {
			firing = append(firing, what)
		}
	}
	maps.DeleteFunc(a.since, func(what string, _ time.Time) bool { return !holds[what] })
	return firing
}

// watcher evaluates rules after each scrape, and remembers which have fired.
type watcher struct {
	rules []*alert
	fired map[string]string // by alert name: for which series, and when
}

func watch(rules []*alert) *watcher {
	for _, r := range rules {
		clear(r.since)
	}
	return &watcher{rules: rules, fired: map[string]string{}}
}

func (w *watcher) look(t *testing.T, h *history) {
	t.Helper()
	for _, r := range w.rules {
		if of := r.fires(t, h); len(of) > 0 && w.fired[r.name()] == "" {
			w.fired[r.name()] = "after " + h.now.Add(-interval).Sub(h.began).String() + " of " + strings.Join(of, ", ")
		}
	}
}

func (w *watcher) names() []string { return slices.Sorted(maps.Keys(w.fired)) }
