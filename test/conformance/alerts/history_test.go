package alerts

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/util/annotations"
)

// interval is the simulated scrape interval. etcd's rules are written for this interval.
const interval = 30 * time.Second

// job is the name of the cluster. etcd's rules apply to all names that contain "etcd".
const job = "balsa-etcd"

// history holds what Prometheus would have stored if it had scraped the members every half minute.
type history struct {
	now     time.Time
	began   time.Time
	series  map[uint64]*series
	byName  map[string][]*series
	scraped map[string][]*series // by instance: the series in its last scrape
}

type series struct {
	labels  labels.Labels
	samples []chunks.Sample
}

func newHistory() *history {
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	return &history{now: began, began: began, series: map[uint64]*series{}, byName: map[string][]*series{},
		scraped: map[string][]*series{}}
}

// scrape samples all metrics of the members. A member that does not respond is down, and its earlier series are marked
// stale, as in Prometheus. Then the clock advances by half a minute.
func (h *history) scrape(t *testing.T, instances []string, change func(series labels.Labels, v float64) float64) {
	t.Helper()
	type answer struct {
		body []byte
		err  error
	}
	answers := make([]chan answer, len(instances))
	for i, instance := range instances {
		answers[i] = make(chan answer, 1)
		go func() {
			body, err := metricsOf(instance)
			answers[i] <- answer{body, err}
		}()
	}
	for i, instance := range instances {
		a := <-answers[i]
		up := 1.0
		if a.err != nil {
			up = 0
		}
		before := h.scraped[instance]
		h.scraped[instance] = nil
		if err := h.read(instance, a.body, change); err != nil {
			t.Fatalf("%s/metrics: %v", instance, err)
		}
		for _, s := range before {
			if s.last().t != h.now.UnixMilli() {
				s.add(h.now, math.Float64frombits(value.StaleNaN))
			}
		}
		h.of(labels.FromStrings("__name__", "up", "instance", instance, "job", job)).add(h.now, up)
	}
	h.now = h.now.Add(interval)
}

var scraper = &http.Client{Timeout: 10 * time.Second}

func metricsOf(instance string) ([]byte, error) {
	r, err := scraper.Get("http://" + instance + "/metrics")
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()
	if r.StatusCode != http.StatusOK {
		return nil, errors.New(r.Status)
	}
	return io.ReadAll(r.Body)
}

// read parses the text of one scrape.
func (h *history) read(instance string, text []byte, change func(labels.Labels, float64) float64) error {
	p, err := textparse.New(text, "text/plain", nil, textparse.ParserOptions{})
	if err != nil {
		return err
	}
	for {
		entry, err := p.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if entry != textparse.EntrySeries {
			continue
		}
		_, _, v := p.Series()
		var shown labels.Labels
		p.Labels(&shown)
		b := labels.NewBuilder(shown)
		b.Set("instance", instance)
		b.Set("job", job)
		s := h.of(b.Labels())
		if n := len(s.samples); n > 0 && s.last().t == h.now.UnixMilli() {
			return fmt.Errorf("%s is there twice", s.labels)
		}
		if change != nil {
			v = change(s.labels, v)
		}
		s.add(h.now, v)
		h.scraped[instance] = append(h.scraped[instance], s)
	}
}

func (h *history) of(l labels.Labels) *series {
	s := h.series[l.Hash()]
	if s == nil {
		s = &series{labels: l}
		h.series[l.Hash()] = s
		name := l.Get("__name__")
		h.byName[name] = append(h.byName[name], s)
	}
	return s
}

func (s *series) add(at time.Time, v float64) {
	s.samples = append(s.samples, sample{at.UnixMilli(), v})
}
func (s *series) last() sample { return s.samples[len(s.samples)-1].(sample) }

// sample implements chunks.Sample.
type sample struct {
	t int64
	v float64
}

func (s sample) T() int64                      { return s.t }
func (s sample) ST() int64                     { return 0 }
func (s sample) F() float64                    { return s.v }
func (s sample) H() *histogram.Histogram       { return nil }
func (s sample) FH() *histogram.FloatHistogram { return nil }
func (s sample) Type() chunkenc.ValueType      { return chunkenc.ValFloat }
func (s sample) Copy() chunks.Sample           { return s }

// engine is Prometheus' own engine, with its own defaults.
var engine = promql.NewEngine(promql.EngineOpts{
	MaxSamples: 50_000_000, Timeout: 2 * time.Minute, LookbackDelta: 5 * time.Minute,
	EnableAtModifier: true, EnableNegativeOffset: true, Parser: syntax,
	NoStepSubqueryIntervalFn: func(int64) int64 { return time.Minute.Milliseconds() },
})

var syntax = parser.NewParser(parser.Options{})

// query returns the result of a query at the newest scrape.
func (h *history) query(ctx context.Context, expr string) (promql.Vector, error) {
	q, err := engine.NewInstantQuery(ctx, h, nil, expr, h.now.Add(-interval))
	if err != nil {
		return nil, err
	}
	defer q.Close()
	r := q.Exec(ctx)
	if s, err := r.Scalar(); err == nil {
		return promql.Vector{{T: s.T, F: s.V}}, nil
	}
	return r.Vector()
}

// queryAll returns the result of a query for the whole history, with one point per minute.
func (h *history) queryAll(ctx context.Context, expr string) (promql.Matrix, error) {
	q, err := engine.NewRangeQuery(ctx, h, nil, expr, h.began, h.now.Add(-interval), time.Minute)
	if err != nil {
		return nil, err
	}
	defer q.Close()
	return q.Exec(ctx).Matrix()
}

// Querier implements storage.Queryable.
func (h *history) Querier(from, to int64) (storage.Querier, error) { return querier{h}, nil }

type querier struct{ *history }

func (q querier) Select(_ context.Context, _ bool, _ *storage.SelectHints,
	matchers ...*labels.Matcher) storage.SeriesSet {
	found := &seriesSet{next: -1}
	for name, all := range q.byName {
		otherName := func(m *labels.Matcher) bool { return m.Name == "__name__" && !m.Matches(name) }
		if !slices.ContainsFunc(matchers, otherName) {
			for _, s := range all {
				otherLabel := func(m *labels.Matcher) bool { return !m.Matches(s.labels.Get(m.Name)) }
				if !slices.ContainsFunc(matchers, otherLabel) {
					found.series = append(found.series, s)
				}
			}
		}
	}
	slices.SortFunc(found.series, func(a, b *series) int { return labels.Compare(a.labels, b.labels) })
	return found
}

func (querier) Close() error { return nil }

func (querier) LabelValues(context.Context, string, *storage.LabelHints, ...*labels.Matcher) ([]string,
	annotations.Annotations, error) {
	return nil, nil, errors.ErrUnsupported
}

func (querier) LabelNames(context.Context, *storage.LabelHints, ...*labels.Matcher) ([]string, annotations.Annotations,
	error) {
	return nil, nil, errors.ErrUnsupported
}

// seriesSet implements storage.SeriesSet.
type seriesSet struct {
	series []*series
	next   int
}

func (s *seriesSet) Next() bool { s.next++; return s.next < len(s.series) }
func (s *seriesSet) At() storage.Series {
	return storage.NewListSeries(s.series[s.next].labels, s.series[s.next].samples)
}
func (s *seriesSet) Err() error                        { return nil }
func (s *seriesSet) Warnings() annotations.Annotations { return nil }
