package metrics

import (
	"maps"
	"slices"
	"sync/atomic"

	dto "github.com/prometheus/client_model/go"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/timestamppb"
)

const codeCount = int(codes.Unauthenticated) + 1

// callCounts are the counters of one method. Those of all methods are half of the lines of /metrics, so they bypass the
// registry, which would hash, check and sort their labels at each scrape.
type callCounts struct {
	labels                  []*dto.LabelPair // sorted by name
	started, received, sent atomic.Uint64
	handled                 [codeCount]atomic.Uint64
}

func label(name, value string) *dto.LabelPair { return &dto.LabelPair{Name: &name, Value: &value} }

func methodLabels(kind, service, name string) []*dto.LabelPair {
	return []*dto.LabelPair{label("grpc_method", name), label("grpc_service", service), label("grpc_type", kind)}
}

// families returns the callCounts of all methods.
func (c *callMetrics) families(created *timestamppb.Timestamp) []*dto.MetricFamily {
	if !c.registered.Load() || len(c.Methods) == 0 { // a family without a metric cannot be encoded
		return nil
	}
	started := counterFamily("grpc_server_started_total", "RPCs started.")
	handled := counterFamily("grpc_server_handled_total", "RPCs completed.")
	received := counterFamily("grpc_server_msg_received_total", "Messages received.")
	sent := counterFamily("grpc_server_msg_sent_total", "Messages sent.")
	var codeLabels [codeCount]*dto.LabelPair
	for code := range codeLabels {
		codeLabels[code] = label("grpc_code", codes.Code(code).String())
	}
	add := func(f *dto.MetricFamily, count *atomic.Uint64, labels []*dto.LabelPair) {
		counter := &dto.Counter{Value: new(float64(count.Load())), CreatedTimestamp: created}
		f.Metric = append(f.Metric, &dto.Metric{Label: labels, Counter: counter})
	}
	for _, name := range slices.Sorted(maps.Keys(c.Methods)) {
		m := c.Methods[name]
		add(started, &m.started, m.labels)
		add(received, &m.received, m.labels)
		add(sent, &m.sent, m.labels)
		for code := range m.handled {
			add(handled, &m.handled[code], slices.Concat(codeLabels[code:code+1], m.labels))
		}
	}
	return []*dto.MetricFamily{handled, received, sent, started}
}

func counterFamily(name, help string) *dto.MetricFamily {
	return &dto.MetricFamily{Name: &name, Help: &help, Type: dto.MetricType_COUNTER.Enum()}
}
