package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/server/internal/listener"
	"github.com/balsa-raft/balsa/server/internal/resources"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

const (
	// diskPollInterval is how often AwaitRoom looks at the disk, and diskReminder how often it says that it waits.
	diskPollInterval = time.Second
	diskReminder     = 10 * time.Minute
)

// WaitsForRoom is how /readyz begins while a member waits in AwaitRoom. The reason follows.
const WaitsForRoom = "[-]disk failed: "

// IsDiskFull reports whether a member has stopped, or could not be opened, because its disk is full.
func IsDiskFull(err error) bool {
	return errors.Is(err, ErrDiskFull) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// checkDisk refuses to open a member whose disk is full. A log that finds no room would stop it at once.
func (c Config) checkDisk() error {
	if r := c.disk.Tightest(0); r.IsFull() {
		return fmt.Errorf("server: %w: the disk of %s has %d MiB free, and a start needs %d MiB",
			ErrDiskFull, r.Dir, r.Free>>20, r.FullBytes()>>20)
	}
	return nil
}

// AwaitRoom waits until there is room again on the disk of a member that does not run, at least for the given time, or
// until ctx ends. Only Dir, Logger, MemoryBytes and the addresses for clients count in config. cause is the error with
// which the member has stopped, or could not be opened.
//
// Room is the reserve. A member that has left because the others can go on without it needs more: so much that it does
// not stop them with an alarm when it is back.
//
// Meanwhile it answers probes over HTTP: the process is alive, and not ready because its disk is full. Connections of
// gRPC are closed, so that clients go to another member.
func AwaitRoom(ctx context.Context, config Config, cause error, atLeast time.Duration) error {
	setDefault(&config.Logger, slog.Default())
	w := newDiskWaiter(config, cause)
	w.open(config)
	defer w.close()
	return w.wait(ctx, atLeast)
}

// diskWaiter is the server of a member that waits for room on its disk.
type diskWaiter struct {
	disk    *resources.Disk
	next    int64 // what the member needs beside the reserve
	log     *slog.Logger
	serving sync.WaitGroup
	stops   []func() error
}

func newDiskWaiter(c Config, cause error) *diskWaiter {
	w := &diskWaiter{disk: resources.NewDisk(c.Dir), log: c.Logger}
	var left *resources.DiskFullError
	if errors.As(cause, &left) {
		r := left.Status
		w.next = r.Needs - r.Reserve() + r.Reserve()/4
	}
	return w
}

func (w *diskWaiter) wait(ctx context.Context, atLeast time.Duration) error {
	tick := time.NewTicker(diskPollInterval)
	defer tick.Stop()
	var told time.Time
	for began := time.Now(); ; {
		r := w.disk.Tightest(w.next)
		if r.Surplus() >= 0 && time.Since(began) >= atLeast {
			w.log.Info("the disk has room again: this member starts", r.LogAttrs()...)
			return nil
		}
		if time.Since(told) >= diskReminder {
			told = time.Now()
			w.log.Warn("the disk of this member is full. The member waits, and starts by itself when there is room. "+
				"The others go on if they are a majority", r.LogAttrs()...)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// reason is what probes are told.
func (w *diskWaiter) reason() string {
	r := w.disk.Tightest(w.next)
	return fmt.Sprintf("the disk is full: %s has %d MiB free, and this member starts again when there are %d MiB",
		r.Dir, r.Free>>20, r.Needs>>20)
}

// open answers at all addresses for clients that are free.
func (w *diskWaiter) open(c Config) {
	strangers, conns := listener.NewRejections(w.log), listener.NewConnBudget(c.memory(), c.Logger)
	h := listener.NewHTTP(c.access().Guard(w.handler()), strangers)
	w.stops = append(w.stops, h.Close)
	start := func(f func()) { w.serving.Go(f) }
	for _, d := range w.listen(c.ListenClients, c.ClientTLS) {
		sn := listener.NewMux(conns.Guard(d, nil), strangers)
		w.stops = append(w.stops, sn.Close)
		start(func() { sn.Serve() })
		start(func() { h.Serve(sn.HTTP) })
		start(func() { listener.CloseAccepted(sn.GRPC) })
	}
	for _, d := range w.listen(append(c.ListenClientHTTP, c.ListenHTTP...), c.ClientTLS) {
		start(func() { h.Serve(conns.Guard(d, nil).HTTP(strangers)) })
	}
}

// listen opens the doors of all addresses. Only if one of them cannot be had, each is tried alone: then one that is
// named with and without TLS has only the first of both.
func (w *diskWaiter) listen(addresses []string, secure *tls.Config) (all []listener.Listener) {
	if all, err := listener.Listen(addresses, secure); err == nil {
		return all
	}
	for _, address := range addresses {
		ds, err := listener.Listen([]string{address}, secure)
		if err != nil {
			w.log.Warn("nobody is told there that this member waits", "address", address, "error", err)
		}
		all = append(all, ds...)
	}
	return all
}

func (w *diskWaiter) close() {
	for _, stop := range w.stops {
		stop()
	}
	w.serving.Wait()
}

// handler answers in the words of the paths' usual answers.
func (w *diskWaiter) handler() http.Handler {
	mux := http.NewServeMux()
	refuse := func(out http.ResponseWriter, _ *http.Request) {
		http.Error(out, WaitsForRoom+w.reason(), http.StatusServiceUnavailable)
	}
	mux.HandleFunc("/", refuse)
	mux.HandleFunc("/livez", func(out http.ResponseWriter, _ *http.Request) { fmt.Fprint(out, "ok\n") })
	mux.HandleFunc("/health", func(out http.ResponseWriter, r *http.Request) {
		// An old kubeadm kills members that fail the check with serializable: see unhealthy.
		code, health, reason := http.StatusServiceUnavailable, "false", w.reason()
		if r.URL.Query().Get("serializable") == "true" {
			code, health, reason = http.StatusOK, "true", ""
		}
		listener.WriteJSON(out, code, map[string]string{"health": health, "reason": reason})
	})
	registry := prometheus.NewRegistry()
	for _, g := range []resources.DiskGauge{resources.DiskFreeGauge, resources.DiskNeededGauge} {
		registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: g.Name, Help: g.Help},
			func() float64 { return float64(g.Value(w.disk.Tightest(w.next))) }))
	}
	mux.Handle("/metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	return mux
}
