// Package live serves the web console of a running cluster: its health, its last day, and its keys, leases and users.
// This package is an implementation detail: it serves the balsa command. Its API is kept compatible, but is not
// extended.
//
// The page makes the calls of etcd's API in JSON, and Balsa's own below /v3/balsa/. They go to the member as all calls
// do, so its users, rights, bounds and audit log count here, too. This package decides which calls a page can make at
// all, and that no other site's page can make them.
//
// static/live.html is the page, and main.js is the entry point. There is no build step. Whatever bytes users have
// stored reach the page through text() and element() of page/static/dom.js, as text.
package live

import (
	"crypto/subtle"
	"embed"
	"fmt"
	"mime"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/page"
)

//go:embed static
var files embed.FS

// Options say what the page may do, and at which addresses.
type Options struct {
	// Edit lets people change keys, as far as they have the right.
	Edit bool
	// Hosts are the names of the server, as in a browser's address. IP addresses and localhost need not be there, nor
	// any name with TLS. With "*" all are.
	Hosts []string
	// Secret, unless it is empty, is demanded with each call. People open the page as /#secret=SECRET. It lets them in
	// where a client's certificate would, and makes them no user.
	Secret string
}

// policy lets the page load nothing but its own files, and talk to nobody but its own server.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// reads are the calls that the page makes, and changes those that it makes with Options.Edit, too.
var (
	reads = []string{
		"/v3/balsa/members", "/v3/balsa/diagnosis", "/v3/balsa/history", "/v3/balsa/space",
		"/v3/kv/range", "/v3/watch", "/v3/lease/leases", "/v3/lease/timetolive", "/v3/auth/authenticate",
		"/v3/auth/status", "/v3/auth/user/list", "/v3/auth/user/get", "/v3/auth/role/list", "/v3/auth/role/get",
	}
	changes = []string{"/v3/kv/txn"}
)

// prefix is where the calls are below, so that those of programs stay as they are.
const prefix = "/live"

// Handler serves the page at /, its files below /live/, and below /live/v3/ the calls that it makes. It passes these on
// to calls, which serves them below /v3/. The other pages are beside it: see package page.
func Handler(calls http.Handler, o Options) http.Handler {
	mux, others := http.NewServeMux(), page.Handler()
	mux.Handle("/play", others)
	mux.Handle("/static/", others)
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFileFS(w, r, files, "static/live.html")
	})
	mux.HandleFunc("GET /live/{file}", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFileFS(w, r, files, "static/"+r.PathValue("file"))
	})
	mux.HandleFunc("GET /live/vendor/{file}", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFileFS(w, r, files, "static/vendor/"+r.PathValue("file"))
	})
	mux.HandleFunc("GET /live/may", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"edit":%t}`, o.Edit)
	})
	allowed := reads
	if o.Edit {
		allowed = slices.Concat(reads, changes)
	}
	for _, path := range allowed {
		mux.Handle("POST "+prefix+path, http.StripPrefix(prefix, onlyJSON(o.withSecret(calls))))
	}
	return o.guard(mux)
}

// onlyJSON rejects what a page of another site can send without asking the server first.
func onlyJSON(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" {
			http.Error(w, "Requests of this page must be application/json.", http.StatusUnsupportedMediaType)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// withSecret rejects calls that lack Options.Secret. That is in no cookie, which browsers send to all ports of a host.
func (o Options) withSecret(h http.Handler) http.Handler {
	if o.Secret == "" {
		return h
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if subtle.ConstantTimeCompare([]byte(r.Header.Get("Balsa-Page-Secret")), []byte(o.Secret)) != 1 {
			http.Error(w, "This page needs the secret in its link.", http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// guard rejects requests that browsers make for other sites.
func (o Options) guard(h http.Handler) http.Handler {
	foreign := http.NewCrossOriginProtection()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// A site can have its own name lead to this server. To the browser both are one site then, but the request
		// still has the name.
		if r.TLS == nil && !o.isHost(r.Host) {
			http.Error(w, fmt.Sprintf("This page is not served for the host %q: use an IP address or https, or "+
				"add the name to --host-whitelist.", r.Host), http.StatusMisdirectedRequest)
			return
		}
		if err := foreign.Check(r); err != nil {
			http.Error(w, "Cross-site requests are not allowed.", http.StatusForbidden)
			return
		}
		w.Header().Set("Content-Security-Policy", policy)
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Referrer-Policy", "no-referrer")
		w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
		w.Header().Set("Cache-Control", "no-cache") // another version may be served at this address tomorrow
		if r.Method == http.MethodPost {
			w.Header().Set("Cache-Control", "no-store")
		}
		h.ServeHTTP(w, r)
	})
}

// isHost reports whether the page is served under a name, with or without a port.
func (o Options) isHost(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.ToLower(strings.Trim(host, "[]"))
	return net.ParseIP(host) != nil || host == "localhost" || strings.HasSuffix(host, ".localhost") ||
		slices.ContainsFunc(o.Hosts, func(h string) bool { return h == "*" || strings.EqualFold(h, host) })
}
