package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/internal/serverenv"
	"github.com/balsa-raft/balsa/server/internal/listener"
	"github.com/balsa-raft/balsa/server/internal/resources"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

const (
	// diskPollInterval is how often AwaitRoom checks the disk, and diskReminder how often it repeats its warning.
	diskPollInterval = time.Second
	diskReminder     = 10 * time.Minute
)

// WaitsForRoom is the prefix of the /readyz response while a member waits in AwaitRoom. The reason follows it.
const WaitsForRoom = "[-]disk failed: "

// IsDiskFull reports whether an error from Open or Server.Err was caused by a full disk.
func IsDiskFull(err error) bool {
	return errors.Is(err, ErrDiskFull) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// checkDisk fails if the disk is full. The member would stop at its first WAL write.
func (c Config) checkDisk() error {
	if r := c.disk.Tightest(0); r.IsFull() {
		return fmt.Errorf("server: %w: the disk of %s has %d MiB free, and a start needs %d MiB",
			ErrDiskFull, r.Dir, r.Free>>20, r.FullBytes()>>20)
	}
	return nil
}

// AwaitRoom blocks until the disk of a stopped member has enough free space to open it again and atLeast has passed, or
// until ctx ends. It uses only Dir, Logger, MemoryBytes and the settings of the client listeners in config. cause is
// the error with which the member stopped or failed to open.
//
// Enough space is the member's disk reserve. A member that stopped voluntarily (see ErrDiskFull) waits for more, so
// that it does not raise the NOSPACE alarm as soon as it is back.
//
// Meanwhile AwaitRoom serves the HTTP probes: the process is live, and not ready because its disk is full. It closes
// gRPC connections, so that clients fail over to another member.
func AwaitRoom(ctx context.Context, config Config, cause error, atLeast time.Duration) error {
	setDefault(&config.Logger, slog.Default())
	config.env = serverenv.From(ctx)
	w := newDiskWaiter(config, cause)
	w.open(config)
	defer w.close()
	return w.wait(ctx, atLeast)
}

// diskWaiter serves the probes of a member that waits for disk space.
type diskWaiter struct {
	disk    *resources.Disk
	next    int64 // what the member needs beside the reserve
	log     *slog.Logger
	serving sync.WaitGroup
	stops   []func() error
}

func newDiskWaiter(c Config, cause error) *diskWaiter {
	w := &diskWaiter{disk: c.newDisk(), log: c.Logger}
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
			w.log.Info("disk space recovered; starting member", r.LogAttrs()...)
			return nil
		}
		if time.Since(told) >= diskReminder {
			told = time.Now()
			w.log.Warn("the disk is full; this member starts automatically once space is freed. The cluster stays "+
				"available if the other members have a quorum", r.LogAttrs()...)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// reason is the text of a failed probe.
func (w *diskWaiter) reason() string {
	r := w.disk.Tightest(w.next)
	return fmt.Sprintf("the disk is full: %s has %d MiB free, and this member starts again when there are %d MiB",
		r.Dir, r.Free>>20, r.Needs>>20)
}

// open serves on all client addresses that are free.
func (w *diskWaiter) open(c Config) {
	strangers, conns := listener.NewRejections(w.log), listener.NewConnBudget(c.memory(), c.Logger)
	h := listener.NewHTTP(c.access().Guard(w.handler()), strangers)
	w.stops = append(w.stops, h.Close)
	start := func(f func()) { w.serving.Go(f) }
	for _, d := range w.listen(c, c.ListenClients) {
		sn := listener.NewMux(conns.Guard(d, nil), strangers)
		w.stops = append(w.stops, sn.Close)
		start(func() { sn.Serve() })
		start(func() { h.Serve(sn.HTTP) })
		start(func() { listener.CloseAccepted(sn.GRPC) })
	}
	for _, d := range w.listen(c, append(c.ListenClientHTTP, c.ListenHTTP...)) {
		start(func() { h.Serve(conns.Guard(d, nil).HTTP(strangers)) })
	}
}

// listen listens on all addresses. If that fails it tries each address separately, and then one that is given both with
// and without TLS gets only the first of the two.
func (w *diskWaiter) listen(c Config, addresses []string) (all []listener.Listener) {
	if all, err := listener.Listen(c.env, addresses, c.ClientTLS); err == nil {
		return all
	}
	for _, address := range addresses {
		ds, err := listener.Listen(c.env, []string{address}, c.ClientTLS)
		if err != nil {
			w.log.Warn("failed to listen for probes while waiting for disk space", "address", address, "error", err)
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

// handler responds in the same formats as a running member.
func (w *diskWaiter) handler() http.Handler {
	mux := http.NewServeMux()
	refuse := func(out http.ResponseWriter, _ *http.Request) {
		http.Error(out, WaitsForRoom+w.reason(), http.StatusServiceUnavailable)
	}
	mux.HandleFunc("/", refuse)
	mux.HandleFunc("/livez", func(out http.ResponseWriter, _ *http.Request) { fmt.Fprint(out, "ok\n") })
	mux.HandleFunc("/health", func(out http.ResponseWriter, r *http.Request) {
		// An old kubeadm kills members that fail the check with serializable.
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
