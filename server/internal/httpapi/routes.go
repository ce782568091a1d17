package httpapi

import (
	"expvar"
	"maps"
	"net/http"
	"net/http/pprof"

	"github.com/balsa-raft/balsa/server/internal/listener"
)

// probeRoutes are the paths of the metrics listeners, which often lack TLS and client certificates.
func (s *endpoints) probeRoutes() map[string]http.HandlerFunc {
	all := map[string]http.HandlerFunc{
		"/health":  s.probe(s.serveHealth),
		"/livez":   s.probe(s.livez().serveAll), // each check has a path, too: see below
		"/readyz":  s.probe(s.readyz().serveAll),
		"/version": get(s.serveVersion), // 0.2.0 documents it here, and /metrics has the same information
		"/metrics": get(s.Metrics.Handler().ServeHTTP),
	}
	for path, checks := range map[string]healthChecks{"/livez/": s.livez(), "/readyz/": s.readyz()} {
		for _, c := range checks {
			all[path+c.name] = s.probe(healthChecks{c}.serve)
		}
	}
	return all
}

// routes are the HTTP/1 paths of the client listeners, except the calls below /v3/. Every member serves them, in any
// state, and they change nothing. httpOnly are the listeners of Config.ListenClientHTTP.
func (s *endpoints) routes(httpOnly []listener.Listener) map[string]http.HandlerFunc {
	all := map[string]http.HandlerFunc{
		"/debug/vars": onlyAt(httpOnly, get(expvar.Handler().ServeHTTP)),
	}
	maps.Copy(all, s.probeRoutes())
	if s.options.Pprof {
		maps.Copy(all, map[string]http.HandlerFunc{
			"/debug/pprof/":        onlyAt(httpOnly, pprof.Index),
			"/debug/pprof/cmdline": onlyAt(httpOnly, pprof.Cmdline),
			"/debug/pprof/profile": onlyAt(httpOnly, pprof.Profile),
			"/debug/pprof/symbol":  onlyAt(httpOnly, pprof.Symbol),
			"/debug/pprof/trace":   onlyAt(httpOnly, pprof.Trace),
		})
	}
	return all
}
