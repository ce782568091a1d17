// Package httpapi serves the HTTP endpoints: health checks, metrics, version, debug routes, the web UI and the JSON
// gateway.
package httpapi

import (
	"net/http"
	"strings"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/httpapi/gateway"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/membership"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/server/metrics"
)

// endpoints serves the HTTP endpoints of a member.
type endpoints struct {
	config     *member.Config
	node       part.Node
	store      part.Store
	metrics    *metrics.Metrics
	view       *part.View
	reads      *reads.Barrier
	faults     *member.FaultDetector
	membership *membership.Manager

	gateway *gateway.Gateway
}

func newEndpoints(m *member.Member, g *gateway.Gateway) *endpoints {
	return &endpoints{
		config: &m.Config, node: m.Node, store: m.Store, metrics: m.Metrics, faults: m.Faults,
		view: m.View, reads: m.Reads, membership: m.Membership, gateway: g,
	}
}

// Handlers returns the handlers of the client listeners and of the metrics listeners. If there are httpOnly
// listeners, only they serve /debug/.
func Handlers(
	m *member.Member, g *gateway.Gateway, httpOnly []listener.Listener,
) (clients, probes http.Handler) {
	s := newEndpoints(m, g)
	return s.clientHandler(newMux(s.routes(httpOnly))), newMux(s.probeRoutes())
}

// clientHandler serves the same HTTP endpoints as etcd's client port.
func (s *endpoints) clientHandler(probes *http.ServeMux) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", s.orPage(probes))
	if !s.config.NoGateway {
		mux.Handle("/v3/", s.gateway.WithWebsockets())
	}
	own := listener.TimeBodies(mux, listener.BodyTimeout)
	return withLegacyPrefix(withApplication(s.config.Settings, s.config.Application, own))
}

// withLegacyPrefix rewrites the prefix /v3beta/ to /v3/.
func withLegacyPrefix(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if rest, ok := strings.CutPrefix(r.URL.Path, "/v3beta/"); ok {
			r.URL.Path = "/v3/" + rest
		}
		h.ServeHTTP(w, r)
	})
}

// orPage routes the paths that probes does not serve to the web UI, if there is one.
func (s *endpoints) orPage(probes *http.ServeMux) http.Handler {
	var page http.Handler = http.HandlerFunc(noPage)
	if s.config.Page != nil {
		page = s.config.Page(s.gateway.Handler)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, pattern := probes.Handler(r); pattern != "" {
			probes.ServeHTTP(w, r)
			return
		}
		page.ServeHTTP(w, r)
	})
}

// noPage responds like etcd, but points a browser to the console.
func noPage(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/" || !strings.Contains(r.Header.Get("Accept"), "text/html") {
		http.NotFound(w, r)
		return
	}
	http.Error(w, "This is the client port of a Balsa member. Its web console is off.\n\n"+
		"With \"balsa dev\", open the link that it has printed. With \"balsa server\", add --page read.",
		http.StatusNotFound)
}

func newMux(routes map[string]http.HandlerFunc) *http.ServeMux {
	mux := http.NewServeMux()
	for path, serve := range routes {
		mux.HandleFunc(path, serve)
	}
	return mux
}

// get rejects every method except GET and HEAD.
func get(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", http.MethodGet)
			http.Error(w, "Method Not Allowed", http.StatusMethodNotAllowed)
			return
		}
		h(w, r)
	}
}

func (s *endpoints) serveVersion(w http.ResponseWriter, _ *http.Request) {
	listener.WriteJSON(w, http.StatusOK, versionOf(s.config))
}

// version is the document at /version.
type version struct {
	Server  string `json:"etcdserver"`
	Cluster string `json:"etcdcluster"`
	Storage string `json:"storage"`
	Balsa   string `json:"balsa,omitempty"`
}

func versionOf(c *member.Config) version {
	return version{etcdapi.EtcdVersion, etcdapi.ClusterVersion, etcdapi.ClusterVersion, c.Version}
}
