package listener

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// TestSlowBodies: the server does not wait for a client that stops in the middle of its body. It keeps a client
// that waits long for its response.
func TestSlowBodies(t *testing.T) { synctest.Test(t, testSlowBodies) }

func testSlowBodies(t *testing.T) {
	host := memnet.New().Host("a")
	l, err := host.Listen(t.Context(), "tcp", ":80")
	if err != nil {
		t.Fatal(err)
	}
	const timeout = 100 * time.Millisecond
	read := make(chan error, 1)
	s := &http.Server{Handler: TimeBodies(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, err := io.ReadAll(r.Body)
		read <- err
		if err == nil {
			select {
			case <-r.Context().Done(): // a leftover deadline would also cancel the request
				t.Errorf("the request ended: %v", r.Context().Err())
			case <-time.After(3 * timeout):
			}
		}
	}), timeout)}
	go s.Serve(l)
	defer time.Sleep(time.Second) // net/http may wait before it closes a connection with an unread body
	defer s.Close()
	for body, whole := range map[string]bool{"{}": true, "{": false} {
		conn, err := host.DialContext(t.Context(), "tcp", "a:80")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n%s", body)
		select {
		case err := <-read:
			if (err == nil) != whole {
				t.Errorf("%q: %v", body, err)
			}
		case <-time.After(testTimeout):
			t.Fatalf("%q is waited for", body)
		}
		if _, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil {
			t.Errorf("%q: %v", body, err)
		}
	}
}

// TestAccess covers what etcd does not accept: names as people and browsers write them. The rest is compared with etcd
// elsewhere.
func TestAccess(t *testing.T) {
	s := &settings.Settings{
		CORS:          []string{"https://UI.example/", "http://b.example:80"},
		HostWhitelist: []string{"DB.example", "[::1]", "10.0.0.1:2379"},
	}
	h := NewAccessPolicy(s).Guard(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for _, test := range []struct {
		host, origin string
		code         int
		allowed      string
	}{
		{"db.example", "https://ui.example", 200, "https://ui.example"},
		{"db.example:1", "https://ui.example:443", 200, "https://ui.example:443"},
		{"[::1]:2379", "http://b.example", 200, "http://b.example"},
		{"::1", "", 200, ""},
		{"db.example", "http://db.example", 200, ""},
		{"db.example", "http://ui.example", 403, ""},
		{"10.0.0.1", "", 200, ""},
		{"example", "https://ui.example", 421, ""},
		{"", "", 421, ""},
	} {
		r := httptest.NewRequest("GET", "/", nil)
		r.Host = test.host
		r.Header.Set("Origin", test.origin)
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if got := w.Header().Get("Access-Control-Allow-Origin"); w.Code != test.code || got != test.allowed {
			t.Errorf("%+v: %d %q", test, w.Code, got)
		}
	}
}

// TestWhichRequestIsServed: a status alone does not show that a rejected write has no effect.
func TestWhichRequestIsServed(t *testing.T) {
	const browser, foreign, listed = "User-Agent: Mozilla/5.0", "Origin: http://other", "Origin: http://ui"
	policy := func(s settings.Settings) AccessPolicy { return NewAccessPolicy(&s) }
	byDefault, all := policy(settings.Settings{}), []string{"*"}
	onlyDB := policy(settings.Settings{HostWhitelist: []string{"db"}})
	anyHost := policy(settings.Settings{HostWhitelist: []string{"db", "*"}})
	forUI, forAll := policy(settings.Settings{CORS: []string{"http://ui"}}), policy(settings.Settings{CORS: all})
	named := policy(settings.Settings{
		AdvertiseClientURLs: []string{"http://a:1"}, ListenClients: []string{"b:1"}, ListenClientHTTP: []string{"c:1"},
		ListenHTTP: []string{"d:1"},
	})
	for _, test := range []struct {
		policy             AccessPolicy
		line, header, want string
	}{
		{byDefault, "POST http://any/", "", "200 served same-origin"},
		{byDefault, "GET http://any/", browser, "421"},
		{byDefault, "GET https://any/", browser, "200 served same-origin"},
		{byDefault, "POST http://localhost/", foreign, "403"},
		{byDefault, "OPTIONS http://localhost/", foreign, "403"},
		{byDefault, "GET http://localhost/v3", "Sec-Fetch-Site: cross-site|Sec-Fetch-Dest: document", "403"},
		{byDefault, "GET http://localhost/", "Sec-Fetch-Site: cross-site|Sec-Fetch-Dest: document",
			"200 served same-origin"},
		{onlyDB, "POST http://any/", "", "421"},
		{onlyDB, "POST https://any/", "", "200 served same-origin"},
		{onlyDB, "GET http://db/", browser, "200 served same-origin"},
		{onlyDB.OnlyForBrowsers(), "GET http://any/", "", "200 served same-origin"},
		{onlyDB.OnlyForBrowsers(), "GET http://any/", browser, "421"},
		{onlyDB.OnlyForBrowsers(), "GET http://db/", browser, "200 served same-origin"},
		{anyHost, "POST http://any/", "", "200 served same-origin"},
		{anyHost, "GET http://any/", browser, "421"},
		{named, "GET http://a/", browser, "200 served same-origin"},
		{named, "GET http://b/", browser, "200 served same-origin"},
		{named, "GET http://c/", browser, "200 served same-origin"},
		{named, "GET http://d/", browser, "200 served same-origin"},
		{forUI, "POST http://localhost/", listed, "200 served http://ui Origin"},
		{forUI, "OPTIONS http://localhost/", listed, "200 http://ui Origin"},
		{forUI, "POST http://localhost/", foreign, "403"},
		{forUI, "GET http://localhost/", "Referer: http://ui/page", "200 served"},
		{forAll, "POST http://localhost/", foreign, "200 served *"},
	} {
		method, url, _ := strings.Cut(test.line, " ")
		r, w := httptest.NewRequest(method, url, nil), httptest.NewRecorder()
		for header := range strings.SplitSeq(test.header, "|") {
			name, value, _ := strings.Cut(header, ": ")
			r.Header.Set(name, value)
		}
		served := ""
		serve := func(http.ResponseWriter, *http.Request) { served = "served" }
		test.policy.Guard(http.HandlerFunc(serve)).ServeHTTP(w, r)
		got := fmt.Sprintln(w.Code, served, w.Header().Get("Access-Control-Allow-Origin"), w.Header().Get("Vary"),
			w.Header().Get("Cross-Origin-Resource-Policy"))
		if got = strings.Join(strings.Fields(got), " "); got != test.want {
			t.Errorf("%s with %s under %+v: got %q, want %q", test.line, test.header, test.policy, got, test.want)
		}
	}
}
