// Package live is an implementation detail of the balsa command: the web console of a running cluster. Applications do
// not need it. The console shows the cluster's health, the last day's history, and its clients, keys, leases and users.
// Its API may change in any release.
//
// The page calls etcd's JSON API, and Balsa's own under /v3/balsa/. The member serves these calls like any others, so
// its authentication, permissions, limits and audit log apply. This package restricts which calls the page can make.
// The server that uses it must reject the requests of other origins, as a member's HTTP servers do.
//
// static/live.html is the page, main.js is the entry point, and state.js says how the rest fits together. There is no
// build step. Stored user data reaches the page only as text, through text() and element() in
// internal/page/static/dom.js.
package live

import (
	"crypto/subtle"
	"embed"
	"fmt"
	"io/fs"
	"mime"
	"net/http"
	"net/url"
	"regexp"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/page"
)

//go:embed static
var files embed.FS

// Options say what the page may do.
type Options struct {
	// Edit lets users change keys, subject to their permissions.
	Edit bool
	// Secret, if set, is required with every call. Users open the page as /#secret=SECRET. It grants access in place of
	// a client certificate, but does not authenticate them as a user.
	Secret string
}

// policy is the Content-Security-Policy: the page may load only its own files, and connect only to its own server.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// reads are the calls that the page may always make. It may make those in changes only with Options.Edit.
var (
	reads = []string{
		"/v3/balsa/members", "/v3/balsa/diagnosis", "/v3/balsa/outage", "/v3/balsa/history", "/v3/balsa/space",
		"/v3/balsa/requests",
		"/v3/kv/range", "/v3/watch", "/v3/lease/leases", "/v3/lease/timetolive", "/v3/auth/authenticate",
		"/v3/auth/status", "/v3/auth/user/list", "/v3/auth/user/get", "/v3/auth/role/list", "/v3/auth/role/get",
	}
	changes = []string{"/v3/kv/txn"}
)

// prefix precedes the paths of the page's calls, so that the paths that other clients use are unaffected.
const prefix = "/live"

// Handler serves the page at /, its files under /live/, and its API calls under /live/v3/. It forwards these to calls,
// which serves them under /v3/. It also serves the pages of package page.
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
	mux.HandleFunc("GET /live/docs/{page...}", redirectToManual)
	allowed := reads
	if o.Edit {
		allowed = slices.Concat(reads, changes)
	}
	for _, path := range allowed {
		mux.Handle("POST "+prefix+path, http.StripPrefix(prefix, onlyJSON(o.withSecret(calls))))
	}
	return withHeaders(mux)
}

// release matches the versions that have a tag.
var release = regexp.MustCompile(`^\d+\.\d+\.\d+$`)

// redirectToManual leads to a page of the manual for the version in the query. The browser keeps the fragment.
func redirectToManual(w http.ResponseWriter, r *http.Request) {
	ref, name := "main", r.PathValue("page")
	if !fs.ValidPath(name) { // an escaped ".." would lead to another repository
		http.NotFound(w, r)
		return
	}
	if version := r.URL.Query().Get("version"); release.MatchString(version) {
		ref = "v" + version
	}
	file := url.URL{Path: "docs/" + name}
	http.Redirect(w, r, manual.URLAt(ref, file.EscapedPath()), http.StatusFound)
}

// onlyJSON rejects other content types, which another site's page can send without a CORS preflight.
func onlyJSON(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" {
			http.Error(w, "Requests of this page must be application/json.", http.StatusUnsupportedMediaType)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// withSecret rejects calls without Options.Secret. The secret is sent in a header, because browsers send cookies to all
// ports of a host.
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

// withHeaders sets the headers that restrict the page.
func withHeaders(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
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
