package httpapi

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	_ "net/http/pprof" // the reference
	"os"
	"reflect"
	"regexp"
	"runtime/pprof"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/pprof/profile"
)

var customProfile = pprof.NewProfile("example.com/custom")

// TestProfiles compares the responses with those of net/http/pprof.
func TestProfiles(t *testing.T) {
	const gzipMagic = "\x1f\x8b"
	pc := fmt.Sprintf("%#x", reflect.ValueOf(strings.Cut).Pointer())
	for _, test := range []struct {
		handler    http.HandlerFunc
		path, want string
	}{
		{serveProfile, "", "<a href='goroutine?debug=1'>goroutine</a>"},
		{serveProfile, "", "Types of profiles available:"},
		{serveProfile, "", `<a href="goroutine?debug=2">full goroutine stack dump</a>`},
		{serveProfile, customProfile.Name(), gzipMagic},
		{serveProfile, customProfile.Name() + "?seconds=1", "not supported"},
		{serveProfile, "heap?seconds=0", `invalid value for "seconds"`},
		{serveProfile, "heap?seconds=1&debug=1", "incompatible"},
		{serveProfile, "heap?seconds=1&gc=1", gzipMagic},
		{serveProfile, "allocs?seconds=1", gzipMagic},
		{serveProfile, "block?seconds=1", gzipMagic},
		{serveProfile, "mutex?seconds=1", gzipMagic},
		{serveProfile, "threadcreate?seconds=1", gzipMagic},
		{serveProfile, "heap?gc=1", gzipMagic},
		{serveProfile, "goroutine?debug=2", "TestProfiles"},
		{serveProfile, "heap?seconds=x", `invalid value for "seconds"`},
		{serveProfile, "missing", "Unknown profile"},
		{serveCommandLine, "cmdline", "httpapi.test"},
		{serveSymbols, "symbol?x+" + pc, "num_symbols: 1\n" + pc + " strings.Cut\n"},
	} {
		got, standard := httptest.NewRecorder(), httptest.NewRecorder()
		r := httptest.NewRequest(http.MethodGet, pprofPath+test.path, nil)
		synctest.Test(t, func(*testing.T) {
			test.handler(got, r)
			http.DefaultServeMux.ServeHTTP(standard, r)
		})
		isSame := func(header string) bool { return got.Header().Get(header) == standard.Header().Get(header) }
		sameHeaders := isSame("Content-Type") && isSame("Content-Disposition") && isSame("X-Go-Pprof")
		if got.Code != standard.Code || !sameHeaders || !strings.Contains(got.Body.String(), test.want) {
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

// TestDebugShowsNoSecrets: neither the command line nor the arguments of functions.
func TestDebugShowsNoSecrets(t *testing.T) {
	defer func(args []string) { os.Args = args }(os.Args)
	os.Args = []string{"balsa", "--initial-cluster-token=secret"}
	for _, test := range []struct {
		handler            http.HandlerFunc
		path, want, secret string
	}{
		{serveVars, "", `"memstats": {`, "secret"},
		{serveCommandLine, "cmdline", "balsa", "secret"},
		{serveProfile, "goroutine?debug=2", "TestDebugShowsNoSecrets(", fmt.Sprintf("%p", t)},
	} {
		got := httptest.NewRecorder()
		test.handler(got, httptest.NewRequest(http.MethodGet, pprofPath+test.path, nil))
		if body := got.Body.String(); !strings.Contains(body, test.want) || strings.Contains(body, test.secret) {
			t.Errorf("%q: %.500s", test.path, body)
		}
	}
}

// TestDeltaProfile: of five goroutines with one stack, only the three that start during the request count.
func TestDeltaProfile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		startParked := func(n int) {
			for range n {
				go park(t.Context().Done())
			}
			synctest.Wait()
		}
		startParked(2)
		time.AfterFunc(time.Second, func() { startParked(3) })
		got := httptest.NewRecorder()
		serveProfile(got, httptest.NewRequest(http.MethodGet, pprofPath+"goroutine?seconds=2", nil))
		delta, err := profile.Parse(got.Body)
		if err != nil {
			t.Fatal(err)
		}
		delta.FilterSamplesByName(regexp.MustCompile(`httpapi\.park$`), nil, nil, nil)
		var parked int64
		for _, s := range delta.Sample {
			parked += s.Value[0]
		}
		if parked != 3 || delta.DurationNanos != int64(2*time.Second) {
			t.Errorf("%d goroutines in %d ns", parked, delta.DurationNanos)
		}
	})
}

func park(until <-chan struct{}) { <-until }
