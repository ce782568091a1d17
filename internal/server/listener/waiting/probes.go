package waiting

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// probeServer serves HTTP on the client ports of a waiting member.
type probeServer struct {
	http    *http.Server
	handler atomic.Pointer[http.Handler]
	serving sync.WaitGroup
}

func startProbeServer(s *settings.Settings, deps settings.Deps, all listener.Set, responses *probes) *probeServer {
	server := &probeServer{}
	server.respondWith(responses)
	rejections := listener.NewRejections(deps.Logger)
	conns := listener.NewConnBudget(s.MemoryBytes, deps.Logger)
	// With the list of hosts, a liveness probe that passes at a running member's metrics port would fail here.
	server.http = listener.NewHTTP(server, listener.NewAccessPolicy(s).OnlyForBrowsers(), rejections)
	for i := range all.Clients {
		all.Clients[i].DropsGRPC = true
	}
	for _, l := range slices.Concat(all.Clients, all.ClientHTTP, all.Probes) {
		server.serving.Go(func() { server.http.Serve(conns.Guard(l, nil).HTTP(rejections)) })
	}
	return server
}

func (s *probeServer) respondWith(responses *probes) { s.handler.Store(new(responses.handler())) }

func (s *probeServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	(*s.handler.Load()).ServeHTTP(w, r)
}

// close also closes the connections. A client that kept one would never reach the running member.
func (s *probeServer) close() {
	s.http.Close()
	s.serving.Wait()
}

// probes are the responses during one wait.
type probes struct {
	why    func() error
	gauges []prometheus.Collector
}

// handler responds in the same formats as a running member.
func (p *probes) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/", p.notReady)
	gateway := func(out http.ResponseWriter, r *http.Request) {
		if condition.Of(p.why()) != condition.DiskFull {
			panic(http.ErrAbortHandler) // not every client of the gateway fails over after a 503
		}
		p.notReady(out, r)
	}
	mux.HandleFunc("/v3/", gateway)
	mux.HandleFunc("/v3beta/", gateway)
	mux.HandleFunc("/livez", func(out http.ResponseWriter, _ *http.Request) { fmt.Fprint(out, "ok\n") })
	mux.HandleFunc("/health", func(out http.ResponseWriter, r *http.Request) {
		// An old kubeadm kills members that fail the check with serializable.
		code, health, reason := http.StatusServiceUnavailable, "false", p.why().Error()
		if r.URL.Query().Get("serializable") == "true" {
			code, health, reason = http.StatusOK, "true", ""
		}
		listener.WriteJSON(out, code, map[string]string{"health": health, "reason": reason})
	})
	mux.HandleFunc("/metrics", func(out http.ResponseWriter, r *http.Request) {
		registry := prometheus.NewRegistry()
		registry.MustRegister(p.gauges...)
		registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "balsa_waiting", Help: "1 while this member is not running, and waits to start.",
			ConstLabels: prometheus.Labels{"condition": string(condition.Of(p.why()))},
		}, func() float64 { return 1 }))
		promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(out, r)
	})
	return mux
}

func (p *probes) notReady(out http.ResponseWriter, _ *http.Request) {
	why, prefix := p.why(), "[-]running failed: "
	if condition.Of(why) == condition.DiskFull {
		prefix = DiskFullPrefix
	}
	out.Header().Set(condition.Header, string(condition.Of(why)))
	out.Header().Set(condition.DetailHeader, condition.DetailOf(why).Encode())
	http.Error(out, prefix+why.Error(), http.StatusServiceUnavailable)
}
