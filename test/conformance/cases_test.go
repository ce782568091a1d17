package conformance

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
)

// testCase is a paragraph of a file in testdata. It has a name, and one request on each line: a verb, and the message
// as prototext. Positive revisions are relative to the start of the case, so its first change is revision 1.
//
// A line "= Code: message" means that etcd rejects the preceding request with that error. It documents the case, and
// checks that the case tests what it is meant to.
//
// All watches share one stream per member. The streams' output is compared at the end, and before requests whose
// response depends on it.
type testCase struct {
	name     string
	requests []proto.Message
	rejected map[int]string // expected errors, by request number
}

// TestCases sends every case to etcd, and to each member of Balsa.
func TestCases(t *testing.T) {
	p := newPair(t)
	files, err := filepath.Glob("testdata/kv/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("testdata: %d files, %v", len(files), err)
	}
	requests := 0
	for _, file := range files {
		for _, c := range readCases(t, file) {
			for m := range p.balsa {
				if m > 0 && slices.ContainsFunc(c.requests, isWatch) {
					break // the case opens streams on all members, so once is enough
				}
				t.Run(fmt.Sprintf("%s/%s/%s", filepath.Base(file), c.name, role(m)),
					func(t *testing.T) { p.runCase(t, c, m) })
				requests += len(c.requests)
			}
		}
	}
	say("cases: %d requests to etcd and Balsa", requests)
}

func (p pair) runCase(t *testing.T, c testCase, member int) {
	var calls []call
	for _, r := range c.requests {
		needs(t, methods[verb(r)])
		calls = append(calls, call{request: r, member: member})
	}
	i := 0
	d := p.run(t, calls, func(_ call, o outcome) {
		got := ""
		if o.response == nil {
			got = o.String()
		}
		if got != c.rejected[i] {
			t.Errorf("etcd's own response differs from the case for\n\t%s\n\tetcd  %s\n\tcase  %s",
				calls[i], o, c.rejected[i])
		}
		i++
	})
	if d != nil {
		t.Error(d)
	}
}

func readCases(t *testing.T, file string) []testCase {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var cases []testCase
	for i, line := range strings.Split(string(text), "\n") {
		if line == "" {
			continue
		}
		first, rest, _ := strings.Cut(line, " ")
		rest = strings.TrimSpace(rest)
		if first == "#" {
			cases = append(cases, testCase{name: rest, rejected: map[int]string{}})
			continue
		}
		if len(cases) == 0 {
			t.Fatalf("%s:%d: a case must start with a line \"# NAME\"", file, i+1)
		}
		c := &cases[len(cases)-1]
		if first == "=" {
			c.rejected[len(c.requests)-1] = rest
			continue
		}
		request := newRequest(first)
		if request == nil {
			t.Fatalf("%s:%d: no request is called %q", file, i+1, first)
		}
		if rest == "{}" {
			rest = ""
		}
		if err := prototext.Unmarshal([]byte(rest), request); err != nil {
			t.Fatalf("%s:%d: %v", file, i+1, err)
		}
		c.requests = append(c.requests, request)
	}
	return cases
}
