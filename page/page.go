// Package page serves the playground, a web page that shows a simulated Raft cluster and lets the user inject faults.
// This package is an implementation detail: it serves the balsa command. Its API is kept compatible, but is not
// extended.
//
// All that the pages need is in this package, so they work without a network. They are plain files: static/play.html is
// the page, main.js the entry point, style.css what other pages share. The simulator is static/play.wasm.gz, which
// "bash page/build" builds of package page/play/wasm; docs/internals/playground.md says when that is needed.
//
// Embedders do not get this into their programs: only cmd/balsa imports it.
package page

import (
	"embed"
	"net/http"
)

//go:embed static
var files embed.FS

// policy lets a page load nothing that is not in this package.
const policy = "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; img-src 'self'; " +
	"connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// Handler serves the playground at /play, and the files of all pages under /static/.
func Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /static/", http.FileServerFS(files))
	mux.HandleFunc("GET /play", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFileFS(w, r, files, "static/play.html")
	})
	mux.Handle("GET /{$}", http.RedirectHandler("/play", http.StatusFound))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Security-Policy", policy)
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "no-cache") // another version may be served at this address tomorrow
		mux.ServeHTTP(w, r)
	})
}
