package httpapi

import (
	"bytes"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"runtime"
	"runtime/pprof"
	"strconv"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
)

// This file serves the protocol of net/http/pprof. Importing that package would publish the profiles on the
// http.DefaultServeMux of every application that embeds a server.

const (
	pprofPath = "/debug/pprof/"
	// symbolRequestBytes is how much is read of a list of addresses.
	symbolRequestBytes = 1 << 20
)

// callArguments matches the arguments in a stack dump. An array that is passed by value may be a secret or data.
var callArguments = regexp.MustCompile(`(?m)\([^()\n]*0x[^()\n]*\)$`)

// serveProfile serves a profile of runtime/pprof by its name, or their index.
func serveProfile(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, pprofPath)
	debug, _ := strconv.Atoi(r.FormValue("debug"))
	switch profile := pprof.Lookup(name); {
	case name == "":
		serveProfileIndex(w)
	case profile == nil:
		pprofError(w, http.StatusNotFound, "Unknown profile")
	case r.FormValue("seconds") != "":
		serveDeltaProfile(w, r, profile, debug)
	case name == "goroutine" && debug >= 2:
		var stacks bytes.Buffer
		profile.WriteTo(&stacks, debug)
		setPlainText(w)
		w.Write(callArguments.ReplaceAll(stacks.Bytes(), []byte("(...)")))
	default:
		if gc, _ := strconv.Atoi(r.FormValue("gc")); name == "heap" && gc > 0 {
			runtime.GC()
		}
		if debug == 0 {
			setAttachment(w, name)
		} else {
			setPlainText(w)
		}
		profile.WriteTo(w, debug)
	}
}

// serveProfileIndex keeps the texts and links of net/http/pprof, which scripts search for.
func serveProfileIndex(w http.ResponseWriter) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	fmt.Fprintf(w, "<!doctype html>\n<title>%s</title>\nTypes of profiles available:\n<table>\n", pprofPath)
	row := func(count int, name string) {
		link := url.URL{Path: name, RawQuery: "debug=1"}
		fmt.Fprintf(w, "<tr><td>%d</td><td><a href='%s'>%s</a></td></tr>\n", count, html.EscapeString(link.String()),
			html.EscapeString(name))
	}
	for _, p := range pprof.Profiles() {
		row(p.Count(), p.Name())
	}
	for _, name := range []string{"cmdline", "profile", "symbol", "trace"} {
		row(0, name)
	}
	io.WriteString(w, "</table>\n<a href=\"goroutine?debug=2\">full goroutine stack dump</a>\n")
}

// serveRecording returns a handler that records for the request's seconds, or by default for standard.
func serveRecording(name string, standard time.Duration, start func(io.Writer) error, stop func()) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		seconds, err := strconv.ParseFloat(r.FormValue("seconds"), 64)
		duration := time.Duration(seconds * float64(time.Second))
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

// serveCommandLine omits the arguments, which may contain secrets.
func serveCommandLine(w http.ResponseWriter, _ *http.Request) {
	setPlainText(w)
	io.WriteString(w, os.Args[0])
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
