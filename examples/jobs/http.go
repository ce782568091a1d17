package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/balsa-raft/balsa"
)

// Limits on requests. A queue full of the largest jobs takes 160 MB of memory, and more than twice that while a
// snapshot is written.
const (
	jobsLimit     = 10_000   // waiting or taken
	finishedLimit = 100_000  // whose keys are remembered
	textLimit     = 16 << 10 // bytes per job: store larger payloads elsewhere, and put a reference in the job
	keyLimit      = 200      // bytes
	leaseLimit    = 3600     // seconds
	waitLimit     = 60       // seconds for which a worker waits for a job
)

// requestTimeout bounds a proposal or read. Without a quorum, none succeeds.
const requestTimeout = 5 * time.Second

// api serves HTTP. Each member has one, and any member accepts any request.
type api struct {
	node  *balsa.Node[command, result]
	queue *queue
	// stopping is closed when the member is about to stop, so that waiting workers move to another member.
	stopping <-chan struct{}
}

func (a *api) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /jobs", a.count)
	mux.HandleFunc("PUT /jobs/{key}", a.put)
	mux.HandleFunc("POST /take", a.take)
	mux.HandleFunc("POST /jobs/{key}/renew", a.withLease(renew))
	mux.HandleFunc("POST /jobs/{key}/finish", a.withLease(finish))
	mux.HandleFunc("POST /jobs/{key}/return", a.withLease(giveBack))
	return http.MaxBytesHandler(mux, textLimit)
}

func (a *api) count(w http.ResponseWriter, r *http.Request) {
	if !a.catchUp(w, r) {
		return
	}
	waiting, taken := a.queue.count()
	writeJSON(w, map[string]int{"waiting": waiting, "taken": taken})
}

func (a *api) put(w http.ResponseWriter, r *http.Request) {
	key := r.PathValue("key")
	text, err := io.ReadAll(r.Body)
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		http.Error(w, fmt.Sprintf("a job can have at most %d bytes", textLimit), http.StatusRequestEntityTooLarge)
	case err != nil:
		http.Error(w, err.Error(), http.StatusBadRequest)
	case len(key) > keyLimit:
		http.Error(w, fmt.Sprintf("a key can have at most %d bytes", keyLimit), http.StatusBadRequest)
	case !utf8.ValidString(key) || !utf8.Valid(text):
		http.Error(w, "a job and its key must be valid UTF-8", http.StatusBadRequest) // commands are stored as JSON
	default:
		a.respond(w, r, command{Do: put, Key: key, Text: string(text), Limit: jobsLimit})
	}
}

// withLease serves a worker that holds a job, or held it.
func (a *api) withLease(do action) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		lease, err := formInt(r, "lease", 0, 1, math.MaxInt)
		seconds, err2 := formInt(r, "seconds", 30, 1, leaseLimit)
		if err := errors.Join(err, err2); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		a.respond(w, r, command{
			Do: do, Key: r.PathValue("key"), Lease: lease, Seconds: seconds, Limit: finishedLimit,
		})
	}
}

// take gives a worker a job. If there is none, the worker waits, without writing to the log.
func (a *api) take(w http.ResponseWriter, r *http.Request) {
	seconds, err := formInt(r, "seconds", 30, 1, leaseLimit)
	wait, err2 := formInt(r, "wait", 20, 0, waitLimit)
	if err := errors.Join(err, err2); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	timeout := time.After(time.Duration(wait) * time.Second)
	if !a.catchUp(w, r) {
		return
	}
	defer a.queue.wake() // if jobs are left, the next worker takes one, however this request ends
	for {
		if waiting, _ := a.queue.count(); waiting > 0 {
			got, ok := a.propose(w, r, command{Do: take, Seconds: seconds})
			if ok && got.Outcome == none {
				continue // another worker was faster
			}
			if ok {
				writeJSON(w, map[string]any{"key": got.Job.Key, "text": got.Job.Text, "lease": got.Lease})
			}
			return
		}
		select {
		case <-a.queue.ready:
		case <-timeout:
			w.WriteHeader(http.StatusNoContent)
			return
		case <-a.stopping:
			w.WriteHeader(http.StatusNoContent)
			return
		case <-r.Context().Done(): // the worker disconnected
			return
		}
	}
}

// respond proposes a command and sends the client its outcome.
func (a *api) respond(w http.ResponseWriter, r *http.Request, c command) {
	got, ok := a.propose(w, r, c)
	if !ok {
		return
	}
	switch got.Outcome {
	case done:
		fmt.Fprintln(w, "done")
	case duplicate:
		fmt.Fprintln(w, "done before")
	case full:
		http.Error(w, fmt.Sprintf("there are %d jobs already: try again later", jobsLimit),
			http.StatusServiceUnavailable)
	case expired:
		http.Error(w, "the lease has expired: the job was requeued, or another worker holds it or has finished it",
			http.StatusConflict)
	}
}

// propose proposes a command. On failure it responds to the client. The command may or may not have been applied then,
// which does not matter: every request is idempotent, so the client retries.
func (a *api) propose(w http.ResponseWriter, r *http.Request, c command) (result, bool) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	got, err := a.node.Propose(ctx, c)
	return got.Value, succeeded(w, err)
}

// catchUp waits until this member has applied everything that any member has acknowledged.
func (a *api) catchUp(w http.ResponseWriter, r *http.Request) bool {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	_, err := a.node.Read(ctx, balsa.Linearizable)
	return succeeded(w, err)
}

func succeeded(w http.ResponseWriter, err error) bool {
	if err != nil {
		http.Error(w, "retry, the request is idempotent: "+err.Error(), http.StatusServiceUnavailable)
	}
	return err == nil
}

// formInt parses an integer form field, and checks its range.
func formInt(r *http.Request, name string, fallback, low, high int) (int, error) {
	if err := r.ParseForm(); err != nil {
		return 0, err
	}
	n := fallback
	if text := r.Form.Get(name); text != "" {
		var err error
		if n, err = strconv.Atoi(text); err != nil {
			return 0, fmt.Errorf("%s: %w", name, err)
		}
	}
	if n < low || n > high {
		return 0, fmt.Errorf("%s must be a number from %d to %d, not %d", name, low, high, n)
	}
	return n, nil
}

func writeJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(v) // an error means that the client disconnected
}
