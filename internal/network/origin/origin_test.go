package origin

import (
	"errors"
	"net/textproto"
	"net/url"
	"strings"
	"testing"
)

const (
	chrome = "User-Agent: Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/156.0.0.0|"
	window = chrome + "Accept: text/html,*/*|"
)

// request parses "METHOD URL", and headers that are separated by "|".
func request(line, headers string) Request {
	method, target, _ := strings.Cut(line, " ")
	u, _ := url.Parse(target)
	r := Request{Method: method, Host: u.Host, Path: u.Path, TLS: u.Scheme == "https", Header: textproto.MIMEHeader{}}
	for header := range strings.SplitSeq(headers, "|") {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Set(name, value)
	}
	return r
}

func TestCheck(t *testing.T) {
	const accepted, foreign, rebound = "accepted", "foreign", "rebound"
	p := NewPolicy([]string{"https://UI.example/"}, []string{"*", "http://DB.example:2379", "db2.example:1", ":2379"})
	for _, test := range []struct{ line, headers, want string }{
		{"POST http://any.example/v3/kv/put", "User-Agent: curl/8", accepted},
		{"POST http://any.example/v3/kv/put", "User-Agent: Deno/2|Accept-Language: *", accepted},
		{"GET http://any.example/health", "User-Agent: node|Accept-Language: *|Sec-Fetch-Mode: cors", accepted},
		{"GET http://any.example/health", "User-Agent: Mozilla/5.0+(compatible; UptimeRobot/2.0)", accepted},
		{"GET http://any.example/health", "User-Agent: Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4", accepted},

		{"POST http://10.0.0.1:2379/v3/kv/put", "Origin: http://10.0.0.1:2379", accepted},
		{"POST http://[::1]:2379/v3/kv/put", "Origin: http://[::1]:2379", accepted},
		{"POST http://localhost:80/v3/kv/put", "Origin: http://localhost", accepted},
		{"POST http://db.example/v3/kv/put", "Origin: http://db.example", accepted},
		{"POST https://any.example/v3/kv/put", "Origin: https://any.example", accepted},
		{"GET http://db2.example/metrics", window, accepted},
		{"GET http://localhost/metrics", window + "Sec-Fetch-Site: none", accepted},
		{"GET http://db.example/live/main.js", chrome + "Referer: http://db.example/", accepted},

		{"POST http://any.example/v3/kv/put", "Origin: https://ui.example|Sec-Fetch-Site: cross-site", accepted},
		{"GET http://ui.example/", window + "Sec-Fetch-Site: none", accepted},
		{"POST http://db.example/v3/kv/put", "Origin: https://db.example|Sec-Fetch-Site: same-origin", accepted},

		{"POST http://10.0.0.1:2379/v3/kv/put", "Origin: https://other.example", foreign},
		{"POST http://10.0.0.1:2379/v3/kv/put", "Origin: http://10.0.0.1:8080", foreign},
		{"POST http://10.0.0.1:2379/v3/kv/put", "Origin: https://ui.example:8443", foreign},
		{"POST http://10.0.0.1:2379/v3/kv/put", "Origin: null", foreign},
		{"POST http://10.0.0.1/v3/kv/put", "Origin: https://10.0.0.1", foreign},
		{"POST https://db.example/v3/kv/put", "Origin: http://db.example", foreign},
		{"OPTIONS http://10.0.0.1/v3/kv/put", "Origin: https://other.example", foreign},
		{"GET http://10.0.0.1/v3/watch", "Origin: https://other.example|Upgrade: websocket", foreign},
		{"GET http://10.0.0.1/metrics", chrome + "Referer: http://other.example/", foreign},
		{"GET http://localhost/metrics", "Sec-Fetch-Site: same-site", foreign},
		{"GET http://localhost/metrics", window + "Sec-Fetch-Site: cross-site|Sec-Fetch-Dest: document", foreign},
		{"GET http://localhost/", window + "Sec-Fetch-Site: cross-site|Sec-Fetch-Dest: iframe", foreign},
		{"POST http://localhost/", window + "Origin: null|Sec-Fetch-Dest: document", foreign},

		{"GET http://localhost/", window + "Sec-Fetch-Site: cross-site|Sec-Fetch-Dest: document", accepted},
		{"GET http://10.0.0.1/play", window + "Referer: http://other.example/", accepted},

		{"POST http://other.example/v3/kv/put", "Origin: http://other.example", rebound},
		{"GET http://other.example/metrics", chrome, rebound},
		{"GET http://other.example/metrics", "User-Agent: curl/8|Accept-Language: ", rebound},
		{"GET http://other.example/", window, rebound},
		{"GET http://localhost.other.example/", window, rebound},
		{"GET http://*/", window, rebound},
	} {
		r, got := request(test.line, test.headers), accepted
		if err := p.Check(r); errors.Is(err, ErrUnknownHost) {
			got = rebound
		} else if err != nil {
			got = foreign
		}
		if got != test.want {
			t.Errorf("%s with %s: %s, want %s", test.line, test.headers, got, test.want)
		}
		if err := NewPolicy([]string{"*"}, nil).Check(r); err != nil {
			t.Errorf("%s with %s, and all origins listed: %v", test.line, test.headers, err)
		}
	}
}
