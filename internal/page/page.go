// Package page is an implementation detail of the balsa command: the playground. Applications do not need it. That is a
// web page that shows a simulated Raft cluster and lets the user inject faults. Its API may change in any release.
//
// This package embeds everything that the pages need, so they work offline. They are plain files: static/play.html is
// the page, main.js is the entry point, and style.css is shared with other pages. The simulator is static/play.wasm.gz,
// which is built from package internal/page/play/wasm for each release: see docs/internals/playground.md.
//
// Only cmd/balsa and package embed link this package. Applications that use only the library do not.
package page

import (
	"embed"
	"net/http"
)

//go:embed static
var files embed.FS

// policy is the Content-Security-Policy: a page may load only this package's files.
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
