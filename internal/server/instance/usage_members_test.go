package instance

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/usagepb"
	"github.com/balsa-raft/balsa/transport/memnet"
)

func askMembers(t *testing.T, s *testServer) *usagepb.MembersAnswer {
	t.Helper()
	resp := &usagepb.MembersAnswer{}
	err := s.conn.Invoke(context.Background(), "/balsa.usage.Usage/Members", &usagepb.MembersQuestion{}, resp)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

// TestStates: any member reports the state of all members, even after one has died.
func TestStates(t *testing.T) { simulate(t, testStates) }

func testStates(t *testing.T) {
	simulationOf(t).network.BothWays(localHost, localHost, memnet.Link{Delay: time.Millisecond})
	all := startThree(t, nil)
	for range 3 {
		(caller{t, all[0].conn}).call("Put", `key: "a" value: "1"`)
	}
	all[1].awaitStates(t, "all members are well", func(m *usagepb.MemberState) bool {
		return m.Silent == "" && m.Name != "" && m.Durable > 4 && m.Keys == 2 && m.Leader != 0 && m.Revision == 5
	})
	steps := map[string]bool{}
	for _, m := range askMembers(t, all[1]).Members {
		for _, took := range m.Took {
			isLocal := took.Step != "majority" && took.Step != "acknowledge" // local steps take no simulated time
			steps[took.Step] = took.Count > 0 && (isLocal || took.Seconds > 0)
		}
	}
	for _, step := range []string{"gather", "disk", "majority", "apply", "sync", "acknowledge"} {
		if !steps[step] {
			t.Errorf("no latency is reported for step %s", step)
		}
	}
	if err := all[2].Close(); err != nil {
		t.Fatal(err)
	}
	all[0].awaitStates(t, "one member is dead", func(m *usagepb.MemberState) bool {
		return (m.Silent != "") == (m.Id == all[2].config.ID) && m.Name != ""
	})
}

// TestLocalStepsAreTimed runs on the real clock, where a member's own work takes time.
func TestLocalStepsAreTimed(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	s.put(t)
	for _, step := range []string{"gather", "disk", "apply", "sync"} {
		eventually(t, "the time of "+step, func() bool {
			return slices.ContainsFunc(askMembers(t, s).Members[0].Took, func(took *usagepb.Took) bool {
				return took.Step == step && took.Seconds > 0
			})
		})
	}
}

// awaitStates waits until holds returns true for the reported state of each member.
func (s *testServer) awaitStates(t *testing.T, what string, holds func(*usagepb.MemberState) bool) {
	t.Helper()
	eventually(t, what, func() bool {
		held := 0
		for _, m := range askMembers(t, s).Members {
			if holds(m) {
				held++
			}
		}
		return held == 3
	})
}

// TestPage: the web UI serves all paths that nothing else does. It can call the API even with NoGateway, and pages of
// other origins cannot.
func TestPage(t *testing.T) { simulate(t, testPage) }

func testPage(t *testing.T) {
	s := start(t, func(c *Config) {
		c.NoGateway = true
		c.Page = func(calls http.Handler) http.Handler {
			mux := http.NewServeMux()
			mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("the page")) })
			mux.Handle("/own/", http.StripPrefix("/own", calls))
			return mux
		}
	})
	for path, want := range map[string]string{"/": "the page", "/version": "etcdserver", "/v3/kv/range": "404"} {
		if _, body := httpGet(t, s, path); !strings.Contains(body, want) {
			t.Errorf("%s: %s", path, body)
		}
	}
	for _, test := range []struct {
		site string
		code int
	}{{"", 200}, {"http://" + s.address(), 200}, {"http://evil.example", 403}, {"null", 403}} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost,
			"http://"+s.address()+"/own/v3/balsa/members", strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		if test.site != "" {
			r.Header.Set("Origin", test.site)
		}
		resp, err := httpClient(t).Do(r)
		if err != nil {
			t.Fatal(err)
		}
		var got struct{ Members []struct{ ID, Name string } }
		err = json.NewDecoder(resp.Body).Decode(&got)
		resp.Body.Close()
		if resp.StatusCode != test.code || (test.code == 200) != (err == nil && len(got.Members) == 1) {
			t.Errorf("a page of %q: %s, %v, %v", test.site, resp.Status, got, err)
		}
		if allowed := resp.Header.Get("Access-Control-Allow-Origin"); allowed != "" {
			t.Errorf("a page of %q may read the responses for %s", test.site, allowed)
		}
	}
}
