package httpapi

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	_ "net/http/pprof" // as in the binary
	"reflect"
	"runtime/pprof"
	"strings"
	"testing"
	"time"
)

// TestProfiles compares the responses with those of net/http/pprof.
func TestProfiles(t *testing.T) {
	const gzipMagic = "\x1f\x8b"
	pc := fmt.Sprintf("%#x", reflect.ValueOf(strings.Cut).Pointer())
	for _, test := range []struct {
		handler    http.HandlerFunc
		path, want string
	}{
		{serveProfile, "", "goroutine?debug=1"},
		{serveProfile, "heap?gc=1", gzipMagic},
		{serveProfile, "goroutine?debug=2", "TestProfiles"},
		{serveProfile, "heap?seconds=x", `invalid value for "seconds"`},
		{serveProfile, "missing", "Unknown profile"},
		{serveCommandLine, "cmdline", "httpapi.test"},
		{serveSymbols, "symbol?x+" + pc, "num_symbols: 1\n" + pc + " strings.Cut\n"},
	} {
		got, standard := httptest.NewRecorder(), httptest.NewRecorder()
		r := httptest.NewRequest(http.MethodGet, pprofPath+test.path, nil)
		test.handler(got, r)
		http.DefaultServeMux.ServeHTTP(standard, r)
		sameType := got.Header().Get("Content-Type") == standard.Header().Get("Content-Type")
		if got.Code != standard.Code || !sameType || !strings.Contains(got.Body.String(), test.want) {
			t.Errorf("%s: %d %v %.200q", test.path, got.Code, got.Header(), got.Body)
		}
	}
	got := httptest.NewRecorder()
	cpu := serveRecording("profile", time.Hour, pprof.StartCPUProfile, pprof.StopCPUProfile)
	cpu(got, httptest.NewRequest(http.MethodGet, "/?seconds=0.001", nil))
	if !strings.HasPrefix(got.Body.String(), gzipMagic) {
		t.Errorf("the CPU profile: %d %.200q", got.Code, got.Body)
	}
}
