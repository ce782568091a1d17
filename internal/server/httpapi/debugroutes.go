package httpapi

import (
	"expvar"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/server/listener"
)

// serveVars serves the variables of package expvar, except the command line, which may contain secrets.
func serveVars(w http.ResponseWriter, _ *http.Request) {
	var lines []string
	expvar.Do(func(v expvar.KeyValue) {
		if v.Key != "cmdline" {
			lines = append(lines, fmt.Sprintf("%q: %s", v.Key, v.Value))
		}
	})
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	fmt.Fprintf(w, "{\n%s\n}\n", strings.Join(lines, ",\n"))
}

// onlyAt restricts a route to some listeners, if there are any. With --listen-client-http-urls etcd serves no HTTP at
// the other client URLs, so operators count on it to keep profiles off a public address.
func onlyAt(listeners []listener.Listener, h http.HandlerFunc) http.HandlerFunc {
	if len(listeners) == 0 {
		return h
	}
	return func(w http.ResponseWriter, r *http.Request) {
		local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
		if local == nil || !slices.ContainsFunc(listeners,
			func(d listener.Listener) bool { return listensAt(d.Addr(), local) }) {
			http.NotFound(w, r)
			return
		}
		h(w, r)
	}
}

// listensAt reports whether a listener accepts the connections that have this local address.
func listensAt(listener, local net.Addr) bool {
	if l, ok := listener.(*net.TCPAddr); ok && l.IP.IsUnspecified() {
		c, ok := local.(*net.TCPAddr)
		return ok && c.Port == l.Port
	}
	return listener.String() == local.String()
}
