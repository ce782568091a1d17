package server

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/gorilla/websocket"
)

// httpOptions configure the HTTP endpoints. server.Config documents them.
type httpOptions struct {
	Page             func(calls http.Handler) http.Handler
	NoGateway, Pprof bool
	Access           *access
}

// endpoints serves the HTTP endpoints of a member.
type endpoints struct {
	*member
	gateway *gateway
	options httpOptions
}

// httpHandlers returns the handlers of the client listeners and of the metrics listeners. If there are httpOnly
// listeners, only they serve /debug/.
func httpHandlers(m *member, g *gateway, o httpOptions, httpOnly []door) (clients, probes http.Handler) {
	s := &endpoints{m, g, o}
	return s.clientHandler(newMux(s.routes(httpOnly))), newMux(s.probeRoutes())
}

// clientHandler serves the same HTTP endpoints as etcd's client port.
func (s *endpoints) clientHandler(probes *http.ServeMux) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", s.orPage(probes))
	if !s.options.NoGateway {
		mux.Handle("/v3/", s.gateway.withWebsockets())
	}
	return s.options.Access.guard(timeBodies(mux, bodyTimeout))
}

// orPage answers with the page, if there is one, what probes has no path for.
func (s *endpoints) orPage(probes *http.ServeMux) http.Handler {
	if s.options.Page == nil {
		return probes
	}
	page := s.options.Page(s.gateway.handler)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, pattern := probes.Handler(r); pattern != "" {
			probes.ServeHTTP(w, r)
			return
		}
		page.ServeHTTP(w, r)
	})
}

func newMux(routes map[string]http.HandlerFunc) *http.ServeMux {
	mux := http.NewServeMux()
	for path, answer := range routes {
		mux.HandleFunc(path, answer)
	}
	return mux
}

// get refuses every method that is not a read.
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
	writeJSON(w, http.StatusOK, struct {
		Server  string `json:"etcdserver"`
		Cluster string `json:"etcdcluster"`
		Storage string `json:"storage"`
		Balsa   string `json:"balsa,omitempty"`
	}{EtcdVersion, clusterVersion, clusterVersion, s.config.Version})
}

func writeJSON(w http.ResponseWriter, code int, v any) {
	b, err := json.Marshal(v)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	w.Write(b)
}

// access says which hosts a request over HTTP may name, and which pages in browsers may make requests. gRPC does
// not need it, because browsers do not speak gRPC.
type access struct {
	origins, hosts []string // in their normal form; nil: all
	// foreign refuses the calls of pages that are not in origins; nil: it does not.
	foreign *http.CrossOriginProtection
}

// newAccess returns the policy for allowed origins and hosts. With a web UI, an empty cors allows no other site.
func newAccess(cors, hosts []string, hasPage bool) *access {
	a := &access{origins: allowed(cors, normalOrigin), hosts: allowed(hosts, normalHost)}
	if hasPage && (a.origins != nil || len(cors) == 0) {
		a.origins = append([]string{}, a.origins...) // not nil, which is all
		a.foreign = http.NewCrossOriginProtection()
		for _, origin := range a.origins {
			a.foreign.AddTrustedOrigin(origin) // one that is no origin cannot be a page's
		}
	}
	return a
}

// allowed returns the names in their normal form, or nil if they allow all.
func allowed(names []string, normal func(string) string) (all []string) {
	for _, name := range names {
		if name == "*" {
			return nil
		}
		all = append(all, normal(name))
	}
	return all
}

// normalOrigin leaves out what browsers leave out: a slash at the end, and the protocol's usual port.
func normalOrigin(origin string) string {
	u, err := url.Parse(origin)
	if err != nil || u.Host == "" {
		return strings.ToLower(origin)
	}
	host := u.Host
	if u.Scheme == "http" && u.Port() == "80" || u.Scheme == "https" && u.Port() == "443" {
		host = strings.TrimSuffix(host, ":"+u.Port())
	}
	return strings.ToLower(u.Scheme + "://" + host)
}

// normalHost returns the name or the address without the port.
func normalHost(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return strings.ToLower(strings.Trim(host, "[]"))
}

// guard passes the requests that access allows on to h. Old clients' paths below /v3beta/ become today's.
func (a *access) guard(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if rest, ok := strings.CutPrefix(r.URL.Path, "/v3beta/"); ok {
			r.URL.Path = "/v3/" + rest
		}
		// A page in a browser can point its own host name at this server, and the browser then lets the page read
		// the answers. But the request still carries that name. With TLS the browser refuses: this server has no
		// certificate for the name.
		if a.hosts != nil && r.TLS == nil && !slices.Contains(a.hosts, normalHost(r.Host)) {
			http.Error(w, fmt.Sprintf("This server was told not to answer requests for the host %q: "+
				"add it to --host-whitelist, or use a name that is there.", r.Host), http.StatusMisdirectedRequest)
			return
		}
		if websocket.IsWebSocketUpgrade(r) && !a.mayConnect(r) {
			http.Error(w, fmt.Sprintf("This server was told not to answer pages of %q: add the site to --cors.",
				r.Header.Get("Origin")), http.StatusForbidden)
			return
		}
		if a.origins == nil {
			allowOrigin(w, "*")
		} else if origin := r.Header.Get("Origin"); slices.Contains(a.origins, normalOrigin(origin)) {
			allowOrigin(w, origin)
		}
		if r.Method == http.MethodOptions { // a browser asks before it calls
			return
		}
		// Who uses the page may have a client's certificate in the browser, which goes with every site's calls.
		if a.foreign != nil && a.foreign.Check(r) != nil {
			http.Error(w, fmt.Sprintf("This server does not answer pages of %q: add the site to --cors.",
				r.Header.Get("Origin")), http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// mayConnect reports whether the page that asks for a websocket may have one. A browser does not hold a page to what
// allowOrigin says of websockets, so the server has to refuse. Clients that are no browsers name no origin.
func (a *access) mayConnect(r *http.Request) bool {
	origin := normalOrigin(r.Header.Get("Origin"))
	_, host, _ := strings.Cut(origin, "://")
	return a.origins == nil || origin == "" || slices.Contains(a.origins, origin) || host == strings.ToLower(r.Host)
}

func allowOrigin(w http.ResponseWriter, origin string) {
	w.Header().Set("Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE")
	w.Header().Set("Access-Control-Allow-Origin", origin)
	w.Header().Set("Access-Control-Allow-Headers", "accept, content-type, authorization")
}

// bodyTimeout is how long the body of a request may take to come.
const bodyTimeout = 2 * time.Minute

// timeBodies keeps clients from sending bodies to h too slowly. chargedBody bounds their size.
func timeBodies(h http.Handler, timeout time.Duration) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength != 0 {
			// net/http removes the deadline at the end of the body. The call itself may last longer.
			http.NewResponseController(w).SetReadDeadline(time.Now().Add(timeout))
		}
		h.ServeHTTP(w, r)
	})
}
