package transport

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
)

// eachHTTPClient runs f for a member without and with TLS. do sends a request to its peer port.
func eachHTTPClient(t *testing.T, f func(t *testing.T, m *member, do httpDo)) {
	secure := secured(t, testcerts.NewCA(t))
	for name, c := range map[string]struct {
		tls *TLS
		h2  bool // curl offers h2 and http/1.1, etcd no protocol at all
	}{"plaintext": {}, "TLS": {secure, false}, "TLS with ALPN": {secure, true}} {
		t.Run(name, func(t *testing.T) {
			m := start1(t, 1, func(config *Config) { config.TLS, config.HandshakeTimeout = c.tls, waitTimeout })
			m.Listener().HandleGet(func(path string) []byte {
				return map[string][]byte{"/version": []byte("{}")}[path]
			})
			client := &http.Transport{TLSClientConfig: secure.Dial.Clone(), ForceAttemptHTTP2: c.h2}
			f(t, m, func(method, path string, header ...string) (int, string) {
				r, _ := http.NewRequestWithContext(t.Context(), method, URLOf(m.Addr(), c.tls != nil)+path, nil)
				if len(header) > 0 {
					r.Header.Set(header[0], header[1])
				}
				response, err := client.RoundTrip(r)
				if err != nil {
					return 0, ""
				}
				defer response.Body.Close()
				body, _ := io.ReadAll(response.Body)
				return response.StatusCode, string(body)
			})
		})
	}
}

// httpDo returns the status code 0 if there is no response.
type httpDo func(method, path string, headerAndValue ...string) (code int, body string)

// TestEtcdMemberDials: an etcd member gets no response that it could mistake for its removal, and is logged once.
func TestEtcdMemberDials(t *testing.T) {
	eachHTTPClient(t, func(t *testing.T, m *member, do httpDo) {
		const rounds = 3
		requests := [][3]string{
			{"GET", "/raft/stream/message/8e9e05c52164694d", "8e9e05c52164694d"},
			{"POST", "/raft", "8e9e05c52164694d"},
			{"GET", "/raft/probing", ""},
			{"POST", "/leases", ""},
			{"GET", "/members/hashkv", ""},
		}
		for range rounds {
			for _, r := range requests {
				if code, _ := do(r[0], r[1], "X-Server-From", r[2]); code != 0 {
					t.Errorf("%s: status %d", r, code)
				}
			}
		}
		eventually(t, "all are counted", func() bool { return m.RejectedCount() == uint64(rounds*len(requests)) })
		if m.logs.count("\n") != 1 || m.logs.count("an etcd member is still running") != 1 ||
			m.logs.count("member-id=8e9e05c52164694d") != 1 {
			t.Errorf("log:\n%s", m.logs)
		}
	})
}

func TestHTTPGet(t *testing.T) {
	eachHTTPClient(t, func(t *testing.T, m *member, do httpDo) {
		for method, want := range map[string]string{"GET": "{}", "HEAD": ""} {
			if code, body := do(method, "/version?x=1"); code != 200 || body != want {
				t.Errorf("%s: %d %q", method, code, body)
			}
		}
		if m.RejectedCount() != 0 || m.logs.String() != "" {
			t.Errorf("%d rejected, log:\n%s", m.RejectedCount(), m.logs)
		}
		if code, body := do("GET", "/health"); code != 404 || !strings.Contains(body, "client URL") {
			t.Errorf("a client's path: %d %q", code, body)
		}
		if code, _ := do("GET", "/version?"+strings.Repeat("x", httpHeadBytesMax)); code != 0 {
			t.Errorf("a request beyond the limit: %d", code)
		}
	})
}

func TestHTTPFromBrowsers(t *testing.T) {
	eachHTTPClient(t, func(t *testing.T, _ *member, do httpDo) {
		for _, header := range [][]string{{"Origin", "https://other.example"}, {"Sec-Fetch-Site", "cross-site"}} {
			if code, body := do("GET", "/version", header...); code != 400 {
				t.Errorf("%s: %d %q", header, code, body)
			}
		}
		if code, body := do("GET", "/version", "Sec-Fetch-Site", "none"); code != 200 {
			t.Errorf("from the address bar: %d %q", code, body)
		}
	})
}

func FuzzHTTPRequest(f *testing.F) {
	f.Add([]byte("GET /raft/stream/message/1?x HTTP/1.1\r\nX-Server-From: 1\r\n\r\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := readHTTPRequest(bytes.NewReader(b)); err == nil && strings.ContainsAny(r.path, " ?\n") {
			t.Errorf("path %q", r.path)
		}
	})
}
