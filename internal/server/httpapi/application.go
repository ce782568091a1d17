package httpapi

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"

	"github.com/balsa-raft/balsa/internal/server/settings"
)

// registeredAt matches the source positions in a panic of http.ServeMux. They are in this file, and would mislead.
var registeredAt = regexp.MustCompile(` \(registered at [^)]*\)`)

// CheckApplication returns an error if a pattern of the application is invalid, or conflicts with another.
func CheckApplication(s *settings.Settings, app settings.Application) (err error) {
	defer func() {
		if cause := recover(); cause != nil { // http.ServeMux has no other way to validate
			err = fmt.Errorf(`Config.UserHandlers needs valid patterns besides Balsa's "/" and "/v3/", such as `+
				`"/app/": %s`, registeredAt.ReplaceAllString(fmt.Sprint(cause), ""))
		}
	}()
	for pattern, h := range app.Handlers {
		if h == nil {
			return fmt.Errorf("Config.UserHandlers has a nil handler for %q: set one, or remove the entry", pattern)
		}
	}
	withApplication(s, app, http.NotFoundHandler())
	return nil
}

// withApplication adds the application's handlers to the member's. As in etcd, they can replace a route such as
// /metrics.
func withApplication(s *settings.Settings, app settings.Application, member http.Handler) http.Handler {
	if len(app.Handlers) == 0 {
		return member
	}
	mux := http.NewServeMux()
	mux.Handle("/", member)
	if !s.NoGateway {
		mux.Handle("/v3/", member)
	}
	for _, pattern := range slices.Sorted(maps.Keys(app.Handlers)) {
		mux.Handle(pattern, whenReady(app, app.Handlers[pattern]))
	}
	return mux
}

func whenReady(app settings.Application, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if app.AwaitReady(r.Context()) != nil {
			http.Error(w, "This member is not ready: try another one.", http.StatusServiceUnavailable)
			return
		}
		h.ServeHTTP(w, r)
	})
}
