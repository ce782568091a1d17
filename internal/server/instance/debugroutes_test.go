package instance

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/balsa-raft/balsa/internal/server/listener"
)

// TestRoutesByListener: debug routes are served only where etcd serves them.
func TestRoutesByListener(t *testing.T) {
	t.Parallel()
	config := testConfig(t)
	config.Pprof = true
	prepared := newTestRun(t, config)
	all, err := listener.Listen(config.Env.Listen, []string{"127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	n, st := openTestNode(t, prepared)
	s := newServer(prepared, n, st).serve(listener.Set{Clients: all[:1], ClientHTTP: all[1:2], Probes: all[2:]})
	defer s.Close()
	<-s.Ready()
	everywhere, debug := [3]int{200, 200, 200}, [3]int{404, 200, 404}
	for path, want := range map[string][3]int{
		"/metrics": everywhere, "/health": everywhere, "/livez": everywhere, "/readyz/non_learner": everywhere,
		"/version":    {200, 200, 404},
		"/debug/vars": debug, "/debug/pprof/": debug, "/debug/pprof/cmdline": debug, "/debug/pprof/heap": debug,
	} {
		var got [3]int
		for i, l := range all {
			r, err := httpClient(t).Get("http://" + l.Addr().String() + path)
			if err != nil {
				t.Fatal(err)
			}
			r.Body.Close()
			got[i] = r.StatusCode
		}
		if got != want {
			t.Errorf("%s at the client, HTTP and metrics listeners: %v, want %v", path, got, want)
		}
		for _, l := range all {
			expectOnlyOwnPages(t, "http://"+l.Addr().String()+path)
		}
	}
	expectOnlyOwnPages(t, "http://"+all[0].Addr().String()+"/v3/watch")
	w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "http://localhost/v3/kv/range", nil)
	r.Header.Set("Origin", "https://other.example")
	if s.Calls().ServeHTTP(w, r); w.Code != http.StatusForbidden {
		t.Errorf("Calls, from another origin: %d", w.Code)
	}
}

// expectOnlyOwnPages sends a browser's request from another origin, and one after DNS rebinding.
func expectOnlyOwnPages(t *testing.T, url string) {
	t.Helper()
	for _, want := range []int{http.StatusForbidden, http.StatusMisdirectedRequest} {
		r, _ := http.NewRequestWithContext(t.Context(), "GET", url, nil)
		r.Header.Set("User-Agent", "Mozilla/5.0")
		if want == http.StatusForbidden {
			r.Header.Set("Origin", "https://other.example")
		} else {
			r.Host = "other.example"
		}
		response, err := httpClient(t).Do(r)
		if err != nil {
			t.Fatal(err)
		}
		if response.Body.Close(); response.StatusCode != want {
			t.Errorf("%s: %d, want %d", url, response.StatusCode, want)
		}
	}
}
