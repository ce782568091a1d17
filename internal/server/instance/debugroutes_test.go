package instance

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/server/api/listener"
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
	}
}
