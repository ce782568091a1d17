package conformance

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// httpCall is an HTTP request in testdata/http.txt: headers, the method (POST if omitted), the path and the body. A
// line "# NAME" starts a case. "@3" in a body is the third revision after the start of the case.
type httpCall struct {
	line               string
	method, path, body string
	header             http.Header
}

func parseHTTPCall(t testing.TB, line string, base int64) httpCall {
	t.Helper()
	c := httpCall{line: line, method: http.MethodPost, header: http.Header{}}
	for c.path == "" {
		word, rest, _ := strings.Cut(line, " ")
		name, value, isHeader := strings.Cut(word, ":")
		switch {
		case strings.HasPrefix(word, "/"):
			c.path = word
		case isHeader:
			value, err := url.QueryUnescape(value)
			if err != nil {
				t.Fatalf("%s: %v", line, err)
			}
			c.header.Set(name, value)
		case word == "":
			t.Fatalf("%q has no path", c.line)
		default:
			c.method = word
		}
		line = rest
	}
	c.body = relativeRevision.ReplaceAllStringFunc(line, func(s string) string {
		n, _ := strconv.ParseInt(strings.Trim(s, `"@`), 10, 64)
		return fmt.Sprintf(`"%d"`, base+n)
	})
	return c
}

var relativeRevision = regexp.MustCompile(`"@\d+"`)

// httpResponse is a response with cluster-specific fields masked.
type httpResponse struct {
	status int
	header string
	body   string
}

func (a httpResponse) String() string { return fmt.Sprintf("%d %s %s", a.status, a.header, a.body) }

// comparedHeaders are the headers that clients may depend on. Those of CORS differ: by default etcd allows all origins.
var comparedHeaders = []string{
	"Content-Type", "Content-Encoding", "Allow", "Location", "Trailer", "Www-Authenticate",
	"Grpc-Metadata-Content-Type",
	"X-Content-Type-Options",
}

var plainHTTP = &http.Client{
	Timeout:       waitTimeout,
	Transport:     &http.Transport{DisableCompression: true},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

func (c httpCall) send(t testing.TB, m *member) httpResponse {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), c.method, "http://"+m.endpoint+c.path, strings.NewReader(c.body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header = c.header.Clone()
	response, err := plainHTTP.Do(r)
	if err != nil {
		t.Fatalf("%s: %s: %v", m.name, c.line, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatalf("%s: %s: %v", m.name, c.line, err)
	}
	out := httpResponse{status: response.StatusCode}
	for _, name := range comparedHeaders {
		if values := response.Header[name]; values != nil {
			out.header += fmt.Sprintf("%s=%q ", name, values)
		}
	}
	for line := range bytes.Lines(body) {
		out.body += normalize(line, strings.Contains(c.path, "/cluster/") ||
			strings.Contains(c.path, "/maintenance/")) + "\n"
	}
	return out
}

// clusterFields are the fields whose values differ between clusters.
var clusterFields = []string{"cluster_id", "member_id", "raft_term"}

// normalize returns a response line with cluster-specific fields masked. If shape is true, only the field names and the
// types of their values remain.
func normalize(line []byte, shape bool) string {
	var v any
	if json.Unmarshal(line, &v) != nil {
		return string(bytes.TrimSpace(line))
	}
	out, err := json.Marshal(maskFields(v, shape))
	if err != nil {
		return err.Error()
	}
	return string(out)
}

func maskFields(v any, shape bool) any {
	switch v := v.(type) {
	case map[string]any:
		_, isError := v["code"]
		v = maps.Clone(v)
		if left, granted := seconds(v["TTL"]), seconds(v["grantedTTL"]); granted > 0 && left <= granted &&
			left > granted-60 {
			v["TTL"] = "remaining" // time passes between the two servers' responses
		}
		for name, field := range v {
			// This is an ID that the server has chosen.
			if id, _ := field.(string); slices.Contains(clusterFields, name) || name == "ID" && len(id) > 11 {
				v[name] = "X"
			} else {
				v[name] = maskFields(field, shape && !isError)
			}
		}
		return v
	case []any:
		for i := range v {
			v[i] = maskFields(v[i], shape)
		}
		if shape && len(v) > 1 {
			v = v[:1]
		}
		return v
	case string:
		if shape {
			return "X"
		}
		// protobuf's errors use either of two space characters, depending on the build.
		return strings.ReplaceAll(v, "\u00a0", " ")
	}
	return v
}

// seconds parses a TTL from JSON, or returns 0 if there is none.
func seconds(v any) int {
	text, _ := v.(string)
	n, _ := strconv.Atoi(text)
	return n
}

// TestGateway sends the requests of testdata/http.txt to etcd and, round-robin, to Balsa's members. It compares all
// responses.
func TestGateway(t *testing.T) {
	p := newPair(t)
	text, err := os.ReadFile("testdata/http.txt")
	if err != nil {
		t.Fatal(err)
	}
	var base int64
	sent := 0
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "#") {
			base = p.reset(t)
		}
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		c := parseHTTPCall(t, line, base)
		p.compareHTTP(t, c, sent)
		sent++
	}
	say("over HTTP: %d requests to etcd and Balsa", sent)
}

func (p pair) compareHTTP(t *testing.T, c httpCall, turn int) {
	t.Helper()
	m := turn % len(p.balsa)
	// The previous request went to another member, and some responses report this member's own revision, so it must
	// have applied that request. A linearizable read waits for that.
	parseHTTPCall(t, `/v3/kv/range {"key":"AA=="}`, 0).send(t, p.balsa[m])
	if want, got := c.send(t, p.etcd), c.send(t, p.balsa[m]); got != want {
		t.Errorf("%s\n\tetcd   %v\n\tBalsa  %v (%s)", c.line, want, got, role(m))
	}
}

// wrongBodies are malformed bodies that clients without a library may send.
var wrongBodies = []string{
	``, ` `, `{`, `}`, `[]`, `null`, `true`, `1`, `"key"`, `key=YQ==`, `{"key":}`, `{"key":"YQ=="`, `{"key":"YQ=="} x`,
	`{"key":"YQ=="}{"key":"Yg=="}`,
	`{'key':'YQ=='}`, `{"key":1}`, `{"key":null}`, `{"key":["YQ=="]}`, `{"key":"%%%"}`, `{"key":"a"}`, `{"key":"YQ"}`,
	`{"key":"YQ==","key":"Yg=="}`,
	`{"Key":"YQ=="}`, `{"key":"YQ==","limit":"x"}`, `{"key":"YQ==","limit":1.5}`, `{"key":"YQ==","limit":"1e1"}`,
	`{"key":"YQ==","limit":-1}`,
	`{"key":"YQ==","limit":99999999999999999999}`, `{"key":"YQ==","limit":{}}`, `{"key":"YQ==","serializable":"true"}`,
	`{"key":"YQ==","serializable":1}`,
	`{"key":"YQ==","lease":"-1"}`, `{"key":"YQ==","lease":"0x4d"}`, `{"ID":"x"}`, `{"ID":1.0}`,
	`{"ID":"18446744073709551615"}`, `{"TTL":"-5"}`, `{"revision":true}`,
	`{"compare":{}}`, `{"compare":[null]}`, `{"compare":[{"target":7}]}`, `{"success":[{"request_put":null}]}`,
	`{"success":[{"request_put":[]}]}`,
	`{"name":"%%%"}`, `{"leader":1}`, "\ufeff{}", "{\"key\":\"\xff\"}", "{\"key\":\"YQ==\x00\"}",
	strings.Repeat(`{"a":`, 20000), `{"a":` + strings.Repeat("[", 9000) + strings.Repeat("]", 9000) + `}`,
}

// TestGatewayWrongBodies sends them to every path where such a body is either rejected or only changes a key.
func TestGatewayWrongBodies(t *testing.T) {
	p := newPair(t)
	base := p.reset(t)
	turn := 0
	for _, path := range []string{
		"/v3/kv/range", "/v3/kv/put", "/v3/kv/deleterange", "/v3/kv/txn", "/v3/kv/compaction", "/v3/lease/revoke",
		"/v3/lease/timetolive",
		"/v3/lock/unlock", "/v3/election/leader", "/v3/election/proclaim",
	} {
		for _, body := range wrongBodies {
			p.compareHTTP(t, httpCall{line: fmt.Sprintf("%s %.60q", path, body), method: http.MethodPost, path: path,
				body: body}, turn)
			turn++
		}
	}
	say("over HTTP: %d wrong requests to etcd and Balsa, from revision %d on", turn, base)
}

// TestGatewayShapes compares responses about the cluster itself: their fields, and the types of the values.
func TestGatewayShapes(t *testing.T) {
	p := newPair(t)
	for i, line := range []string{
		`/v3/cluster/member/list {}`, `/v3/cluster/member/list {"linearizable":true}`,
		`/v3/cluster/member/remove {"ID":"5"}`,
		`/v3/cluster/member/update {"ID":"5","peerURLs":["http://127.0.0.1:1"]}`,
		`/v3/cluster/member/promote {"ID":"5"}`, `/v3/cluster/member/add {"peerURLs":["x"]}`,
		`/v3/maintenance/hashkv {}`, `/v3/maintenance/alarm {}`, `/v3/maintenance/transfer-leadership {"targetID":"5"}`,
	} {
		// Query the leader, because etcd's only member is a leader too.
		p.compareHTTP(t, parseHTTPCall(t, line, 0), i*len(p.balsa))
	}
}

// httpStream reads the lines of a streaming response.
type httpStream struct {
	t     testing.TB
	name  string
	lines *bufio.Reader
	close func()
}

func (m *member) openHTTP(t testing.TB, path, body string) *httpStream {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	t.Cleanup(cancel)
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+m.endpoint+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	response, err := (&http.Client{Transport: plainHTTP.Transport}).Do(r)
	if err != nil {
		t.Fatalf("%s: %s: %v", m.name, path, err)
	}
	t.Cleanup(func() { response.Body.Close() })
	return &httpStream{t, m.name, bufio.NewReader(response.Body), cancel}
}

func (s *httpStream) next() string {
	s.t.Helper()
	line, err := s.lines.ReadBytes('\n')
	if err != nil {
		s.t.Fatalf("%s: %v after %q", s.name, err, line)
	}
	return normalize(line, false)
}

// TestGatewayStreams compares watches and observed elections line by line. A line that is not flushed at once never
// arrives, because the next change waits for it.
func TestGatewayStreams(t *testing.T) {
	p := newPair(t)
	for _, test := range []struct{ name, path, body string }{
		{"a key", "/v3/watch", `{"create_request":{"key":"YQ=="}}`},
		{"as Patroni does", "/v3/watch",
			`{"create_request":{"key":"YQ==","range_end":"Yg==","start_revision":"@1","filters":[]}}`},
		{"with what was before", "/v3beta/watch",
			`{"createRequest":{"key":"YQ==","prev_kv":true,"progress_notify":true,"watch_id":"7"}}`},
		{"without deletions", "/v3/watch", `{"create_request":{"key":"YQ==","filters":["NODELETE"]}}`},
		{"two at once", "/v3/watch",
			`{"create_request":{"key":"YQ=="}}{"create_request":{"key":"AA==","range_end":"AA=="}}`},
	} {
		t.Run(test.name, func(t *testing.T) {
			base := p.reset(t)
			c := parseHTTPCall(t, test.path+" "+test.body, base)
			transcript := func(m *member) (lines []string) {
				s := m.openHTTP(t, c.path, c.body)
				defer s.close()
				created := strings.Count(c.body, "equest")
				for range created {
					lines = append(lines, s.next())
				}
				for _, change := range []string{`/v3/kv/put {"key":"YQ==","value":"MQ=="}`,
					`/v3/kv/put {"key":"YQ==","value":"Mg=="}`, `/v3/kv/deleterange {"key":"YQ=="}`,
					`/v3/kv/put {"key":"YQ=="}`} {
					parseHTTPCall(t, change, 0).send(t, m)
					if strings.Contains(change, "delete") && strings.Contains(c.body, "NODELETE") {
						continue
					}
					from := len(lines)
					for range created {
						lines = append(lines, s.next())
					}
					slices.Sort(lines[from:])
				}
				return lines
			}
			if want, got := transcript(p.etcd), transcript(p.balsa[1]); !slices.Equal(want, got) {
				t.Errorf("etcd\n%s\nBalsa\n%s", strings.Join(want, "\n"), strings.Join(got, "\n"))
			}
		})
	}
	t.Run("an election", func(t *testing.T) {
		p.reset(t)
		transcript := func(m *member) (lines []string) {
			for _, line := range []string{`/v3/lease/grant {"TTL":"1000","ID":"77"}`,
				`/v3/election/campaign {"name":"ZQ==","lease":"77","value":"YQ=="}`} {
				lines = append(lines, parseHTTPCall(t, line, 0).send(t, m).String())
			}
			s := m.openHTTP(t, "/v3/election/observe", `{"name":"ZQ=="}`)
			defer s.close()
			lines = append(lines, s.next())
			parseHTTPCall(t, `/v3/kv/put {"key":"ZS80ZA==","value":"Yg==","ignore_lease":true}`, 0).send(t, m)
			return append(lines, s.next())
		}
		if want, got := transcript(p.etcd), transcript(p.balsa[1]); !slices.Equal(want, got) {
			t.Errorf("etcd\n%s\nBalsa\n%s", strings.Join(want, "\n"), strings.Join(got, "\n"))
		}
	})
}
