package timeline

import (
	"encoding/json"
	"math"
	"strconv"
	"time"
)

// pointsMax bounds the points of a series. A request for more gets longer steps.
const pointsMax = minutePointsMax

// Request selects a period. All fields are optional, and the default is the last day.
type Request struct {
	From    time.Time `json:"from,omitzero"`
	To      time.Time `json:"to,omitzero"`
	Seconds int64     `json:"seconds,omitzero"` // instead of From, for a client whose clock may be wrong
	Points  int64     `json:"points,omitzero"`
}

// Grid is a period that is divided into equal steps.
type Grid struct {
	From   int64 `json:"from"` // Unix milliseconds, a multiple of Step
	Step   int64 `json:"step"` // milliseconds
	Points int64 `json:"points"`
}

// Grid returns the grid that covers the request. It is aligned, so that similar requests share one.
func (r Request) Grid(now time.Time) Grid {
	const spanMax = 31 * 24 * time.Hour // a longer period loses its start
	if r.To.IsZero() || r.To.After(now) {
		r.To = now
	}
	r.To = later(r.To, time.Unix(0, 0)) // the report of an earlier period could have a year that JSON rejects
	span := 24 * time.Hour
	if !r.From.IsZero() {
		span = r.To.Sub(r.From)
	} else if r.Seconds > 0 {
		span = time.Duration(min(r.Seconds, int64(spanMax/time.Second))) * time.Second
	}
	span = min(max(span, fineInterval), spanMax)
	if r.Points <= 0 || r.Points > pointsMax {
		r.Points = pointsMax
	}
	from, step := r.To.Add(-span), span/time.Duration(r.Points)
	unit := fineInterval
	if now.Sub(from) > finePointsMax*fineInterval || step > time.Minute {
		unit = time.Minute
	}
	g := Grid{Step: max((step+unit-1)/unit*unit, unit).Milliseconds()}
	g.From = from.UnixMilli() / g.Step * g.Step
	g.Points = (r.To.UnixMilli()-g.From)/g.Step + 1
	return g
}

// Valid reports whether a grid from a peer is within the bounds. Alignment adds up to two points.
func (g Grid) Valid() bool { return g.Step > 0 && g.Points > 0 && g.Points <= pointsMax+2 }

func (g Grid) period() (from, to time.Time) {
	return time.UnixMilli(g.From).UTC(), time.UnixMilli(g.From + g.Points*g.Step).UTC()
}

// Local is one member's history, as it sends it to its peers.
type Local struct {
	// Series has an array for each metric, with a value for each step: see metrics.
	Series json.RawMessage `json:"series"`
	// Events are all of the member's events, because the cause of a stall can be outside the period.
	Events []Event `json:"events"`
}

// Local returns this member's history on a valid grid.
func (r *Recorder) Local(g Grid) Local {
	r.mu.Lock()
	tier := r.tiers.minutes
	if g.Step < time.Minute.Milliseconds() {
		tier = r.tiers.fine
	}
	steps, events := resample(tier, g), r.tiers.eventsSince(time.Time{})
	r.mu.Unlock()
	return Local{encodeSeries(steps), events}
}

// resample adds each point to the step in which it ends.
func resample(tier []point, g Grid) []point {
	steps := make([]point, g.Points)
	for _, p := range tier {
		i := (p.at - g.From) / g.Step
		if p.at < g.From || i < 0 || i >= g.Points {
			continue
		}
		// Jitter can make two points end in one step, and none in the one before. That must not look like downtime.
		if started := p.at - p.values[colSpan]/1000; i > 0 && steps[i-1].at == 0 && started < g.From+i*g.Step-g.Step/2 {
			steps[i-1] = p
		}
		steps[i].add(p)
	}
	return steps
}

// metrics are the series. Each is a column divided by another one, if there is one, times a scale. Latencies are in
// milliseconds, and counts per second.
var metrics = []struct {
	name         string
	column, over int
	scale        float64
}{
	{"writes", colWrites, colSpan, 1e6}, {"reads", colReads, colSpan, 1e6}, {"failures", colFailures, colSpan, 1e6},
	{"writeMean", colWriteSum, colWrites, 1e-3}, {"writeP99", colWriteP99, -1, 1e-3},
	{"writeMax", colWriteMax, -1, 1e-3},
	{"readMean", colReadSum, colReads, 1e-3}, {"readP99", colReadP99, -1, 1e-3}, {"readMax", colReadMax, -1, 1e-3},
	{"fsyncMean", colFsyncSum, colFsyncs, 1e-3}, {"fsyncP99", colFsyncP99, -1, 1e-3},
	{"fsyncMax", colFsyncMax, -1, 1e-3},
	{"rtt", colRTT, -1, 1e-3}, {"pause", colPause, -1, 1e-3}, {"cpu", colCPU, colSpan, 1},
	{"storeBytes", colStoreBytes, -1, 1}, {"diskFreeBytes", colDiskFreeBytes, -1, 1},
}

// encodeSeries writes null where the member was down, or measured nothing.
func encodeSeries(steps []point) json.RawMessage {
	b := []byte{'{'}
	for _, m := range metrics {
		b = append(strconv.AppendQuote(b, m.name), ":["...)
		for i := range steps {
			values := &steps[i].values
			v := float64(values[m.column]) * m.scale
			if m.over >= 0 {
				v /= float64(values[m.over])
			}
			if math.IsNaN(v) || math.IsInf(v, 0) || m.over < 0 && v == 0 {
				b = append(b, "null,"...)
			} else {
				b = append(strconv.AppendFloat(b, v, 'g', 5, 64), ',')
			}
		}
		b = append(b[:len(b)-1], "],"...)
	}
	return append(b[:len(b)-1], '}')
}
