package listener

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/server/config/settings"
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
