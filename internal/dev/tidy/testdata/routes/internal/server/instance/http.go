package instance

import "net/http"

func routes(mux *http.ServeMux, h http.Handler, f http.HandlerFunc, name string) {
	mux.Handle("/", h)
	mux.Handle("/v3/", h)
	mux.Handle("/v4/", h) // want "does not list /v4/"
	mux.HandleFunc("/version", f)
	mux.HandleFunc("/health", f)
	mux.HandleFunc("/debug/pprof/", f)
	mux.HandleFunc("/debug/pprof/profile", f)
	mux.HandleFunc("/debug/vars", f) // want "does not list /debug/vars"
	mux.HandleFunc("/"+name, f)
}

func table(f http.HandlerFunc) map[string]http.HandlerFunc {
	return map[string]http.HandlerFunc{
		"/version": f,
		"/livez":   f, // want "does not list /livez"
	}
}
