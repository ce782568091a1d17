package reports

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/server/observe/metrics"
)

var (
	describedName = regexp.MustCompile(`fqName: "([^"]*)".*variableLabels: \{([^}]*)\}`)
	pageRow       = regexp.MustCompile("(?m)^\\| `((?:balsa|etcd|grpc|os)_[a-z_]+)` \\| ([^|]*)\\|")
	methodSeries  = regexp.MustCompile(`(?m)^(grpc_server_\w+)\{(.*)\}`)
	labelValue    = regexp.MustCompile(`="[^"]*"`)
)

func withLabels(name, labels string) string {
	return name + " " + strings.Join(slices.Sorted(strings.SplitSeq(labels, ",")), ",")
}

// TestMetricsPage: docs/reference/metrics.md has each metric with its labels, and no other.
func TestMetricsPage(t *testing.T) {
	text, err := os.ReadFile("../../../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	m := metrics.New(true)
	metrics.Register(m, collector{})
	var want, got []string
	for _, c := range m.Own {
		descs := make(chan *prometheus.Desc, 1000)
		c.Describe(descs)
		close(descs)
		for d := range descs {
			found := describedName.FindStringSubmatch(d.String())
			want = append(want, withLabels(found[1], found[2]))
		}
	}
	// The counters of methods have no collector.
	scraped, server := metrics.New(false), grpc.NewServer()
	pb.RegisterWatchServer(server, nil)
	scraped.Calls.Register(server)
	for _, found := range methodSeries.FindAllStringSubmatch(scraped.Text(), -1) {
		want = append(want, withLabels(found[1], labelValue.ReplaceAllString(found[2], "")))
	}
	for _, row := range pageRow.FindAllStringSubmatch(string(text), -1) {
		got = append(got, withLabels(row[1], strings.NewReplacer("`", "", " ", "").Replace(row[2])))
	}
	for _, w := range want {
		if !slices.Contains(got, w) {
			t.Errorf("docs/reference/metrics.md is missing %s", w)
		}
	}
	for _, g := range got {
		if !slices.Contains(want, g) {
			t.Errorf("docs/reference/metrics.md has %s, which does not exist", g)
		}
	}
}
