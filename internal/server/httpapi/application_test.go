package httpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

type deadlineRecorder struct {
	*httptest.ResponseRecorder
	hasDeadline bool
}

func (r *deadlineRecorder) SetReadDeadline(time.Time) error {
	r.hasDeadline = true
	return nil
}

func TestApplicationHandlers(t *testing.T) {
	closed := make(chan struct{})
	close(closed)
	for name, test := range map[string]struct {
		app         settings.Application
		path        string
		code        int
		hasDeadline bool
	}{
		"application": {settings.Application{Ready: closed}, "/app/", http.StatusOK, false},
		"member":      {settings.Application{Ready: closed}, "/other", http.StatusNotFound, true},
		"never ready": {settings.Application{Stopped: closed}, "/app/", http.StatusServiceUnavailable, false},
	} {
		accept := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
		test.app.Handlers = map[string]http.Handler{"/app/": accept}
		s := endpoints{config: &member.Config{Setup: part.Setup{
			Settings: &settings.Settings{NoGateway: true}, Deps: settings.Deps{Application: test.app},
		}}}
		w := &deadlineRecorder{ResponseRecorder: httptest.NewRecorder()}
		s.clientHandler(http.NewServeMux()).ServeHTTP(w, httptest.NewRequest("POST", test.path, strings.NewReader("x")))
		if w.Code != test.code || w.hasDeadline != test.hasDeadline {
			t.Errorf("%s: status %d, deadline %t", name, w.Code, w.hasDeadline)
		}
	}
}
