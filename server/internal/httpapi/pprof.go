package httpapi

import (
	"fmt"
	"html"
	"io"
	"net/http"
	"os"
	"runtime"
	"runtime/pprof"
	"strconv"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/wakeup"
)

// This file serves the protocol of net/http/pprof. Importing that package would publish the profiles on the
// http.DefaultServeMux of every application that embeds a server.

const (
	pprofPath = "/debug/pprof/"
	// symbolRequestBytes is how much is read of a list of addresses.
	symbolRequestBytes = 1 << 20
)

// serveProfile serves a profile of runtime/pprof by its name, or their index.
func serveProfile(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, pprofPath)
	switch profile := pprof.Lookup(name); {
	case name == "":
		serveProfileIndex(w)
	case profile == nil:
		pprofError(w, http.StatusNotFound, "Unknown profile")
	case r.FormValue("seconds") != "":
		serveDeltaProfile(w, r)
	default:
		if gc, _ := strconv.Atoi(r.FormValue("gc")); name == "heap" && gc > 0 {
			runtime.GC()
		}
		debug, _ := strconv.Atoi(r.FormValue("debug"))
		if debug == 0 {
			setAttachment(w, name)
		} else {
			setPlainText(w)
		}
		profile.WriteTo(w, debug)
	}
}

func serveProfileIndex(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	fmt.Fprintf(w, "<!doctype html>\n<title>%s</title>\n", pprofPath)
	for _, p := range pprof.Profiles() {
		fmt.Fprintf(w, "<a href='%[1]s?debug=1'>%[1]s</a> (%d)<br>\n", html.EscapeString(p.Name()), p.Count())
	}
	for _, name := range []string{"goroutine?debug=2", "cmdline", "profile", "symbol", "trace"} {
		fmt.Fprintf(w, "<a href='%[1]s'>%[1]s</a><br>\n", name)
	}
}

// serveDeltaProfile uses net/http/pprof if the program imports it. Nothing else in the standard library subtracts
// profiles.
func serveDeltaProfile(w http.ResponseWriter, r *http.Request) {
	get := r.Clone(r.Context())
	get.Method = http.MethodGet // the only method that it registers
	h, pattern := http.DefaultServeMux.Handler(get)
	if !strings.HasSuffix(pattern, pprofPath) {
		pprofError(w, http.StatusNotImplemented, "this program does not import net/http/pprof, so it has no delta "+
			"profiles: take two without ?seconds, and compare them with go tool pprof -base")
		return
	}
	h.ServeHTTP(w, get)
}

// serveRecording returns a handler that records for the request's seconds, or by default for standard.
func serveRecording(name string, standard time.Duration, start func(io.Writer) error, stop func()) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		duration, err := time.ParseDuration(r.FormValue("seconds") + "s")
		if err != nil || duration <= 0 {
			duration = standard
		}
		setAttachment(w, name)
		if err := start(w); err != nil {
			pprofError(w, http.StatusInternalServerError, fmt.Sprintf("failed to start the %s: %v", name, err))
			return
		}
		defer stop()
		wakeup.Sleep(r.Context(), duration)
	}
}

func serveCommandLine(w http.ResponseWriter, _ *http.Request) {
	setPlainText(w)
	io.WriteString(w, strings.Join(os.Args, "\x00"))
}

// serveSymbols names the functions at a list of addresses, which are separated by plus signs.
func serveSymbols(w http.ResponseWriter, r *http.Request) {
	list := r.URL.RawQuery
	if r.Method == http.MethodPost {
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, symbolRequestBytes))
		if err != nil {
			pprofError(w, http.StatusBadRequest, fmt.Sprintf("failed to read the addresses: %v", err))
			return
		}
		list = string(body)
	}
	setPlainText(w)
	io.WriteString(w, "num_symbols: 1\n") // pprof only checks that the number is not 0
	for address := range strings.SplitSeq(list, "+") {
		pc, _ := strconv.ParseUint(address, 0, 64)
		if f := runtime.FuncForPC(uintptr(pc)); f != nil {
			fmt.Fprintf(w, "%#x %s\n", pc, f.Name())
		}
	}
}

func setPlainText(w http.ResponseWriter) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
}

func setAttachment(w http.ResponseWriter, name string) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", fmt.Sprintf("attachment; filename=%q", name))
}

func pprofError(w http.ResponseWriter, status int, text string) {
	w.Header().Set("X-Go-Pprof", "1") // without it, go tool pprof does not show the text
	w.Header().Del("Content-Disposition")
	http.Error(w, text, status)
}
