package httpapi

import (
	"maps"
	"net/http"
	"runtime/pprof"
	"runtime/trace"
	"time"

	"github.com/balsa-raft/balsa/internal/server/listener"
)

// probeRoutes are the paths of the metrics listeners, which often lack TLS and client certificates.
func (s *endpoints) probeRoutes() map[string]http.HandlerFunc {
	all := map[string]http.HandlerFunc{
		"/health":  s.probe(s.serveHealth),
		"/livez":   s.probe(s.livez().serveAll), // each check has a path, too: see below
		"/readyz":  s.probe(s.readyz().serveAll),
		"/metrics": get(s.metrics.Handler().ServeHTTP),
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
		"/version":    get(s.serveVersion),
		"/debug/vars": onlyAt(httpOnly, get(serveVars)),
	}
	maps.Copy(all, s.probeRoutes())
	if s.config.Pprof {
		cpu := serveRecording("profile", 30*time.Second, pprof.StartCPUProfile, pprof.StopCPUProfile)
		maps.Copy(all, map[string]http.HandlerFunc{
			"/debug/pprof/":        onlyAt(httpOnly, serveProfile),
			"/debug/pprof/cmdline": onlyAt(httpOnly, serveCommandLine),
			"/debug/pprof/profile": onlyAt(httpOnly, cpu),
			"/debug/pprof/symbol":  onlyAt(httpOnly, serveSymbols),
			"/debug/pprof/trace":   onlyAt(httpOnly, serveRecording("trace", time.Second, trace.Start, trace.Stop)),
		})
	}
	return all
}
