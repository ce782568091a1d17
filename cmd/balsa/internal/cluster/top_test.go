package cluster

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/usagepb"
)

// usageOf turns lines of the form "PREFIX KEYS BYTES OLD READS WRITES" into members' responses. A prefix with one key
// and no trailing separator is a key.
func usageOf(t *testing.T, prefix, lines string) *usage {
	t.Helper()
	space, requests := &usagepb.SpaceAnswer{}, &usagepb.RequestsAnswer{}
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		p, r := &usagepb.Prefix{}, &usagepb.Prefix{}
		var name string
		if _, err := fmt.Sscanf(line, "%q %d %d %d %g %g",
			&name, &p.Keys, &p.Bytes, &p.OldBytes, &r.Reads, &r.Writes); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		p.Prefix, r.Prefix = []byte(name), []byte(name)
		p.Key = p.Keys <= 1 && !strings.HasSuffix(name, "/")
		r.Key = p.Key
		if p.Bytes > 0 {
			space.Prefixes = append(space.Prefixes, p)
		}
		if r.Reads+r.Writes > 0 {
			requests.Prefixes = append(requests.Prefixes, r)
		}
	}
	return &usage{request: &usagepb.Question{Prefix: []byte(prefix), Separator: "/"}, space: space,
		members: []memberRequests{{name: "n1", response: requests}, {name: "n2", response: requests},
			{name: "n3", err: "gone"}}}
}

// TestTopRows: the heaviest prefixes are shown, each under its parent. Redundant rows are omitted.
func TestTopRows(t *testing.T) {
	t.Parallel()
	const store = `"" 1000 100000 30000 50 100
		"/registry/" 800 90000 30000 0 90
		"/registry/pods/" 700 80000 30000 0 0
		"/registry/pods/default/" 600 70000 30000 0 0
		"/registry/pods/kube-system/" 100 10000 0 0 0
		"/registry/leases/" 100 10000 0 0 90
		"/registry/leases/nodes/" 100 10000 0 0 90
		"/registry/leases/nodes/a" 1 100 0 0 1
		"/service/" 3 300 0 0 10
		"/service/db/" 3 300 0 0 10
		"/service/db/leader" 0 0 0 0 10
		"/tiny/" 1 100 0 0 0
		"user" 196 9600 0 50 0
		"user17" 1 3000 0 50 0
		"users3" 1 6000 0 0 0
	`
	for _, test := range []struct {
		name, prefix, sort string
		most               int
		want               string
	}{
		{"size", "", "size", 40, `
    KEYS    SIZE  OLD READS/S WRITES/S BYTES/S  SCAN/S  PREFIX
    1000  100 kB  30%     100      200       0       0  all keys
     800   90 kB  33%       0      180       0       0    /registry/
     700   80 kB  37%       0        0       0       0      pods/
     600   70 kB  42%       0        0       0       0        default/
     100   10 kB   0%       0        0       0       0        kube-system/
     100   10 kB   0%       0      180       0       0      leases/nodes/
     196  9.6 kB   0%     100        0       0       0    user
       1  3.0 kB   0%     100        0       0       0      17
       1  6.0 kB   0%       0        0       0       0    users3
       3   300 B   0%       0       20       0       0    /service/db/
                            0       20       0       0      leader
`},
		{"writes", "", "writes", 5, `
    KEYS    SIZE  OLD READS/S WRITES/S BYTES/S  SCAN/S  PREFIX
    1000  100 kB  30%     100      200       0       0  all keys
     800   90 kB  33%       0      180       0       0    /registry/
     100   10 kB   0%       0      180       0       0      leases/nodes/
     196  9.6 kB   0%     100        0       0       0    user
       1  3.0 kB   0%     100        0       0       0      17
`},
		{"one", "", "keys", 1, `
    KEYS    SIZE  OLD READS/S WRITES/S BYTES/S  SCAN/S  PREFIX
    1000  100 kB  30%     100      200       0       0  all keys
`},
	} {
		u := usageOf(t, test.prefix, store)
		if got := "\n" + strings.Join(u.lines(test.sort, 80, test.most), "\n") + "\n"; got != test.want {
			t.Errorf("%s: got%swant%s", test.name, got, test.want)
		}
	}
}

// TestTopFits: for all keys and all sizes of the terminal, no line is too long, and there are not too many lines.
func TestTopFits(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("é", 300)
	u := usageOf(t, "", fmt.Sprintf("%q 100 12345678901234 0 123456789 1e12\n%q 50 9999999999 1 1234 99\n"+
		"%q 1 500000000000 0 0.04 9.96\n", "", "/"+long+"/", "\x1b[2J\r\n"))
	u.members[0].response.Slow = []*usagepb.SlowRequest{{TookMs: 123456, Method: "Range", Key: long, End: long,
		Client: "[fe80::1]:1"}}
	s := &screen{flags: &topFlags{sort: "size"}, usage: *u, err: fmt.Errorf("%s\n%s", long, long)}
	for _, size := range [][2]int{{80, 24}, {200, 60}, {20, 5}, {1, 1}} {
		lines := s.lines(size[0], size[1])
		if len(lines) > size[1] {
			t.Errorf("%v: %d lines", size, len(lines))
		}
		for _, line := range lines {
			if utf8.RuneCountInString(line) > size[0] || strings.ContainsAny(line, "\x1b\r\n") {
				t.Errorf("%v: %q", size, line)
			}
		}
	}
}

// TestTopClients: a client's figures are summed over the members, and the one with the largest share comes first.
func TestTopClients(t *testing.T) {
	t.Parallel()
	response := &usagepb.RequestsAnswer{Clients: []*usagepb.Client{
		{Name: "10.0.0.2", BusiestPrefix: "/config/", Requests: 5, Traffic: 2000},
		{Name: "ann\t at 10.0.0.66", BusiestPrefix: "/jobs/", Refusals: 1, MemoryBytes: 100e6, Streams: 3500},
	}}
	u := &usage{members: []memberRequests{{response: response}, {err: "down"}, {response: response}}}
	want := `
CLIENT             REQ/S BYTES/S SCAN/S MEMORY CALLS REFUSED/S BUSIEST PREFIX
ann\t at 10.0.0.66 0     0       0      200 MB 7000  2         /jobs/
10.0.0.2           10    4.0 kB  0      0 B    0     0         /config/`
	if got := strings.Join(u.clientLines(5), "\n"); got != want {
		t.Errorf("got%s\nwant%s", got, want)
	}
}
