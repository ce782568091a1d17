package reports

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/dev/testkit/script"
	"github.com/balsa-raft/balsa/internal/server/metrics"
)

var (
	description  = regexp.MustCompile(`fqName: "([^"]*)", help: ("(?:[^"\\]|\\.)*").*variableLabels: \{([^}]*)\}`)
	methodFamily = regexp.MustCompile(`(?m)^# HELP (grpc_server_\w+) (.*)\n# TYPE .*\n\w+\{(.*)\}`)
	etcdFamily   = regexp.MustCompile(`(?m)^# TYPE (etcd_\w+) `)
	labelValue   = regexp.MustCompile(`="[^"]*"`)
)

type family struct{ name, help, labels string }

// families returns a member's metrics, without those of the process and the placeholders.
func families(t *testing.T) (all []family) {
	m := metrics.New(true)
	metrics.Register(m, collector{})
	for _, c := range m.Own {
		descs := make(chan *prometheus.Desc, 1000)
		c.Describe(descs)
		close(descs)
		for d := range descs {
			found := description.FindStringSubmatch(d.String())
			help, err := strconv.Unquote(found[2])
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, family{found[1], help, found[3]})
		}
	}
	// The counters of methods have no collector.
	scraped, server := metrics.New(false), grpc.NewServer()
	pb.RegisterWatchServer(server, nil)
	scraped.Calls.Register(server)
	for _, found := range methodFamily.FindAllStringSubmatch(scraped.Text(), -1) {
		all = append(all, family{found[1], found[2], labelValue.ReplaceAllString(found[3], "")})
	}
	slices.SortFunc(all, func(a, b family) int { return cmp.Compare(a.name, b.name) })
	return all
}

// placeholders returns the section of the metrics that a scrape has in addition to the described ones.
func placeholders(described []family) string {
	text := "\n## Metrics that stay at zero\n\n" +
		"These describe components that Balsa does not have, and are exported for tools that expect every name.\n\n"
	for _, found := range etcdFamily.FindAllStringSubmatch(metrics.New(false).Text(), -1) {
		if !slices.ContainsFunc(described, func(f family) bool { return f.name == found[1] }) {
			text += "- `" + found[1] + "`\n"
		}
	}
	return text
}

// TestMetricsPage: docs/reference/metrics.md has each metric with its help and its labels.
func TestMetricsPage(t *testing.T) {
	var b strings.Builder
	rest := families(t)
	for _, section := range []struct{ title, pattern string }{
		{"Backups", `^balsa_backup_`},
		{"Clients and memory", `^(grpc|balsa_(client|memory|audit|certificate)|etcd_network_(client|server))_|` +
			`^etcd_server_(client_)?request`},
		{"Watches and leases", `_watch|_events_|_lease`},
		{"Peers and replicas", `^(etcd_network|balsa_(peer|takeover))_|replica`},
		{"Disk and corruption", `_disk_|_snap_|_(log|snapshot)_bytes|corrupt|scrub|^os_`},
		{"Store", `_mvcc_|_quota_|_alarms|_range_`},
		{"Member and Raft", ``},
	} {
		fmt.Fprintf(&b, "\n## %s\n\n| Name | Labels | Meaning |\n|---|---|---|\n", section.title)
		pattern := regexp.MustCompile(section.pattern)
		var others []family
		for _, f := range rest {
			if !pattern.MatchString(f.name) {
				others = append(others, f)
				continue
			}
			labels := strings.ReplaceAll("`"+strings.ReplaceAll(f.labels, ",", "`, `")+"`", "``", "")
			fmt.Fprintf(&b, "| `%s` | %s | %s |\n", f.name, labels, f.help)
		}
		rest = others
	}
	b.WriteString(placeholders(families(t)))
	script.Generated(t, "../../../../docs/reference/metrics.md",
		"go test ./internal/server/member/reports -run TestMetricsPage -update", b.String())
}
