package listener

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/gorilla/websocket"
)

// AccessPolicy says which hosts a request over HTTP may name, and which pages in browsers may make requests. gRPC does
// not need it, because browsers do not speak gRPC.
type AccessPolicy struct {
	origins, hosts []string // in their normal form; nil: all
	// foreign refuses the calls of pages that are not in origins; nil: it does not.
	foreign *http.CrossOriginProtection
}

// NewAccessPolicy returns the policy for allowed origins and hosts. With a web UI, an empty cors allows no other site.
func NewAccessPolicy(cors, hosts []string, hasPage bool) *AccessPolicy {
	a := &AccessPolicy{origins: allowed(cors, normalOrigin), hosts: allowed(hosts, normalHost)}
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

// Guard passes the requests that access allows on to h. Old clients' paths below /v3beta/ become today's.
func (a *AccessPolicy) Guard(h http.Handler) http.Handler {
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
func (a *AccessPolicy) mayConnect(r *http.Request) bool {
	origin := normalOrigin(r.Header.Get("Origin"))
	_, host, _ := strings.Cut(origin, "://")
	return a.origins == nil || origin == "" || slices.Contains(a.origins, origin) || host == strings.ToLower(r.Host)
}

func allowOrigin(w http.ResponseWriter, origin string) {
	w.Header().Set("Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE")
	w.Header().Set("Access-Control-Allow-Origin", origin)
	w.Header().Set("Access-Control-Allow-Headers", "accept, content-type, authorization")
}
