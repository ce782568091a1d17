package conformance

import (
	"context"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// metricsLeftOut are the metrics of etcd that Balsa does not have, each with the reason. No alert or dashboard of
// etcd's uses any of them.
var metricsLeftOut = map[string]string{
	"etcd_debugging_store_reads_total":  "of the API before version 3",
	"etcd_debugging_store_writes_total": "of the API before version 3",
	"etcd_server_feature_enabled":       "there are no feature gates",
}

// family is a metric in the text format.
type family struct {
	kind    string
	labels  []string
	buckets []string // of a histogram
}

var (
	sampleLine = regexp.MustCompile(`^([a-zA-Z0-9_:]+?)(?:\{(.*)\})? \S+$`)
	sampleName = regexp.MustCompile(`([a-zA-Z_]+)="((?:[^"\\]|\\.)*)"`)
)

// families reads the metrics from /metrics.
func families(t *testing.T, endpoint string) map[string]*family {
	t.Helper()
	r, err := http.Get("http://" + endpoint + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]*family{}
	for line := range strings.Lines(string(body)) {
		line = strings.TrimSpace(line)
		if rest, ok := strings.CutPrefix(line, "# TYPE "); ok {
			name, kind, _ := strings.Cut(rest, " ")
			all[name] = &family{kind: kind}
			continue
		}
		sample := sampleLine.FindStringSubmatch(line)
		if strings.HasPrefix(line, "#") || sample == nil {
			continue
		}
		f := all[sample[1]]
		for _, suffix := range []string{"_bucket", "_sum", "_count"} {
			if name, ok := strings.CutSuffix(sample[1], suffix); ok && f == nil {
				f = all[name]
			}
		}
		if f == nil {
			t.Fatalf("%s: a sample of nothing: %s", endpoint, line)
		}
		f.addLabels(sample[2])
	}
	return all
}

func (f *family) addLabels(labels string) {
	for _, l := range sampleName.FindAllStringSubmatch(labels, -1) {
		to, what := &f.labels, l[1]
		if l[1] == "le" {
			to, what = &f.buckets, l[2]
		}
		if !slices.Contains(*to, what) {
			*to = append(*to, what)
		}
	}
	slices.Sort(f.labels)
}

// TestMetrics: Balsa has every metric of etcd's with the same type, labels and buckets, or the metric is in
// metricsLeftOut.
func TestMetrics(t *testing.T) {
	etcds := startMeasured(t, "etcd", etcdProgram(), "--unsafe-no-fsync", "--log-level=error")
	balsas := startMeasured(t, "balsa", balsaProgram)
	var want, got map[string]*family
	// Round trips are measured only periodically. etcd takes half a minute to export them.
	for until := time.Now().Add(3 * waitTimeout); ; time.Sleep(time.Second) {
		want, got = families(t, etcds.members[0].endpoint), families(t, balsas.members[0].endpoint)
		const last = "etcd_network_peer_round_trip_time_seconds"
		if want[last] != nil && len(want[last].labels) > 0 && got[last] != nil && len(got[last].labels) > 0 {
			break
		}
		if time.Now().After(until) {
			t.Fatal("no round trips were measured")
		}
	}
	compared := 0
	for _, name := range slices.Sorted(maps.Keys(want)) {
		w, g := want[name], got[name]
		_, leftOut := metricsLeftOut[name]
		switch {
		case g == nil && !leftOut:
			t.Errorf("%s is lacking, and on no list", name)
		case g != nil && leftOut:
			t.Errorf("%s is on the list of what is left out, and is there", name)
		case g == nil:
		case g.kind != w.kind || !slices.Equal(g.labels, w.labels) || !slices.Equal(g.buckets, w.buckets):
			t.Errorf("%s:\netcd  %v\nBalsa %v", name, *w, *g)
		default:
			compared++
		}
	}
	for _, name := range slices.Sorted(maps.Keys(got)) {
		if want[name] == nil && !strings.HasPrefix(name, "balsa_") && !slices.Contains(lazyMetrics, name) {
			t.Errorf("etcd has no %s", name)
		}
	}
	say("%d metrics are as etcd's, %d are left out", compared, len(metricsLeftOut))
}

// lazyMetrics are the metrics that etcd exports only once there is something to count.
var lazyMetrics = []string{
	"etcd_network_disconnected_peers_total", "etcd_network_peer_received_failures_total",
	"etcd_network_peer_sent_failures_total",
	"etcd_network_server_stream_failures_total", "etcd_network_snapshot_send_inflights_total",
	"etcd_server_learner_promote_failures",
}

// startMeasured starts three members with all metrics enabled, and sends them requests.
func startMeasured(t *testing.T, name, program string, args ...string) *cluster {
	command := []string{program}
	if program == balsaProgram {
		command = append(command, "server")
	}
	servers := proctest.NewCluster(t, t.TempDir(), slices.Concat(command, []string{"--metrics=extensive"}, args)...)
	servers.AddInitial(t, name+"-measured0", name+"-measured1", name+"-measured2")
	c := startAndConnect(t, name+" measured", servers)
	c.members[0].useAll(t)
	return c
}

// useAll makes one call of each kind that has its own metrics.
func (m *member) useAll(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	key := []byte("k")
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key}}}
	get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}
	for _, call := range []func() error{
		func() error { _, err := m.kv.Put(ctx, &pb.PutRequest{Key: key}); return err },
		func() error { _, err := m.kv.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{put, get}}); return err },
		func() error { _, err := m.kv.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{get}}); return err },
		func() error { _, err := m.kv.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: key}); return err },
		func() error { _, err := m.kv.Compact(ctx, &pb.CompactionRequest{Revision: 2}); return err },
		func() error { _, err := m.lease.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 60, ID: 1}); return err },
		func() error { _, err := m.lease.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: 1}); return err },
		func() error { _, err := m.maintenance.HashKV(ctx, &pb.HashKVRequest{}); return err },
		func() error {
			r, err := http.Get("http://" + m.endpoint + "/health")
			if err == nil {
				r.Body.Close()
			}
			return err
		},
	} {
		if err := call(); err != nil {
			t.Fatalf("%s: %v", m.name, err)
		}
	}
}
