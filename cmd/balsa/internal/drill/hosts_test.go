package drill

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs"
)

const (
	dataDir      = hostRoot + "/data"
	restartDelay = 5 * time.Second // as in the systemd unit
	// operatorFile stands for a certificate that is kept in the data directory.
	operatorFile = "peer.key"
)

// host is a machine with at most one server, which systemd runs.
type host struct {
	name, ip, dir string
	scheme        string
	peerScheme    string
	isTest        bool // it is not production's: see testHost
	isStandby     bool // it is in the second site
	isReplica     bool // its current role

	joins, autoReplace bool
	hasReplicaFlag     bool
	joinsAt            []*host  // all other members by default
	flags              []string // in addition to production's
	printedFlags       []string // if set, they are all the flags of the next start
	lastFlags          string

	server     *process // nil unless it runs
	restartAt  time.Time
	exit       string        // the error with which the server has stopped by itself
	exitSteps  remedy.Remedy // those in exit
	off, cut   bool
	untrusted  bool // its peer certificate is from another CA
	full       atomic.Bool
	timing     atomic.Pointer[timing]
	bottleneck atomic.Pointer[bottleneck]
	disturbed  bool // it was down or partitioned in this round
	client     client
	wipedUnder *process // a server whose open files were deleted
	disk
}

// disk is what the model knows about a host's data directory.
type disk struct {
	unmounted  map[string]string // where each volume is
	mountPoint string            // of the unmounted volume
	copies     []diskSnapshot    // the oldest first
	revertedTo []byte            // the identity of a directory that its peers must reject

	intact    bool // it has its member's current data, so the server has no reason to exit
	emptied   bool // in this round
	corrupted bool // it may have corruption that no read has found yet
	outdated  bool // the operator has made a new cluster without it
	hasFile   bool // it has operatorFile
}

type diskSnapshot struct {
	dir string
	at  time.Time
}

func (h *host) identity() []byte {
	b, _ := os.ReadFile(filepath.Join(h.member(), datadir.IdentityName)) // it may have none
	return b
}

func (h *host) member() string {
	dir, _ := datadir.MemberDir(vfs.OS(), h.data())
	return dir
}

func (h *host) memberID() string {
	state, _ := datadir.Inspect(vfs.OS(), h.member()) // it may have none
	return state.Member.Hex()
}

func (h *host) String() string    { return h.name }
func (h *host) data() string      { return filepath.Join(h.dir, "data") }
func (h *host) clientURL() string { return h.scheme + h.ip + ":2379" }
func (h *host) peerURL() string   { return h.peerScheme + h.ip + ":2380" }

func (d *drill) newIP() string {
	d.ips++
	return fmt.Sprint("192.0.2.", d.ips) // reserved for documentation
}

func (d *drill) newHost(name string) *host {
	h := &host{name: name, ip: d.newIP(), dir: d.newPath("host"), autoReplace: d.AutoReplace}
	h.unmounted, h.scheme, h.peerScheme = map[string]string{}, "http://", "http://"
	if d.TLS {
		h.scheme = "https://"
	}
	if d.hasPeerTLS() {
		h.peerScheme = "https://"
	}
	d.renewCertificates(h)
	must(os.MkdirAll(h.data(), 0o700))
	d.hosts = append(d.hosts, h)
	d.network.Host(h.ip)
	d.updateLinks()
	return h
}

func initialCluster(hosts ...*host) string {
	var entries []string
	for _, h := range hosts {
		entries = append(entries, h.name+"="+h.peerURL())
	}
	return strings.Join(entries, ",")
}

func endpoints(hosts []*host) string {
	var urls []string
	for _, h := range hosts {
		urls = append(urls, h.clientURL())
	}
	return strings.Join(urls, ",")
}

func (d *drill) others(h *host) []*host {
	return filter(d.members, func(o *host) bool { return o != h })
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !keep(v) })
}

func isRunning(h *host) bool { return h.server != nil }
func isOn(h *host) bool      { return !h.off }

// memberFlags are the flags that a server shares with the commands that restore its directory.
func (d *drill) memberFlags(h *host) []string {
	flags := []string{"--name", h.name, "--data-dir", dataDir, "--initial-advertise-peer-urls", h.peerURL()}
	if d.Backup {
		flags = append(flags, "--backup-url", archiveURL)
	}
	if d.recipient != "" {
		flags = append(flags, "--backup-recipients", d.recipient, "--backup-identity-file", d.identityFile)
	}
	return flags
}

func (d *drill) hasJoinFlag(h *host) bool { return h.joins && len(d.others(h)) > 0 }

func (d *drill) serverFlags(h *host) []string {
	flags := append(d.memberFlags(h), "--listen-peer-urls", h.peerURL(), "--listen-client-urls", h.clientURL(),
		"--advertise-client-urls", h.clientURL())
	joins := d.hasJoinFlag(h)
	if joins && h.joinsAt != nil {
		flags = append(flags, "--join", endpoints(h.joinsAt))
	} else if joins {
		flags = append(flags, "--join", endpoints(d.others(h)))
	}
	if !h.isTest && (!joins || d.AutoRestore) {
		flags = append(flags, "--initial-cluster", d.initialCluster)
	}
	if h.hasReplicaFlag {
		flags = append(flags, "--replica")
	}
	if h.autoReplace {
		flags = append(flags, "--auto-replace")
	}
	if d.Scenario != nil {
		flags = append(flags, "--bcrypt-cost", "4")
	}
	if d.NoReroute {
		flags = append(flags, "--auto-reroute=false")
	}
	if d.AutoRestore && !h.isTest {
		flags = append(flags, "--backup-auto-restore")
	}
	return slices.Concat(flags, d.securityFlags(h), h.flags)
}

// start boots the host if it is off, and starts its server.
func (d *drill) start(hosts ...*host) {
	for _, h := range hosts {
		if isRunning(h) {
			continue
		}
		flags := d.serverFlags(h)
		if h.printedFlags != nil {
			flags, h.printedFlags = h.printedFlags, nil
		}
		if text := strings.Join(flags, " "); text != h.lastFlags {
			h.lastFlags = text
			d.logf("  start %s: balsa server %s", h, text)
		} else {
			d.logf("  start %s", h)
		}
		h.off, h.exit, h.restartAt = false, "", time.Time{}
		h.server = d.spawn(h, append([]string{"server"}, flags...)...)
	}
}

// stop sends SIGTERM, and waits.
func (d *drill) stop(hosts ...*host) {
	var stopping []*process
	for _, h := range hosts {
		if p := d.disable(h); p != nil {
			d.logf("  stop %s", h)
			p.stop()
			stopping = append(stopping, p)
		}
	}
	for _, p := range stopping {
		if !d.await(90*time.Second, p.hasEnded) {
			d.fail(quiet, "%s does not stop after SIGTERM", p.host)
		}
		d.checkLog(p)
	}
}

func (d *drill) kill(hosts ...*host) {
	for _, h := range hosts {
		if p := d.disable(h); p != nil {
			d.logf("  kill -9 %s", h)
			p.kill()
		}
	}
	synctest.Wait()
}

// powerOff differs from a kill in that no peer is notified, and no command can run on the host.
func (d *drill) powerOff(hosts ...*host) {
	for _, h := range filter(hosts, isOn) {
		d.logf("  power off %s", h)
		d.network.Host(h.ip).Crash()
		if p := d.disable(h); p != nil {
			p.losePower()
		}
		h.off = true
	}
	synctest.Wait()
}

// disable keeps systemd from restarting a server, and returns its process.
func (d *drill) disable(h *host) *process {
	d.supervise(h)
	p := h.server
	h.server, h.restartAt, h.exit, h.disturbed = nil, time.Time{}, "", true
	return p
}

func (d *drill) restart(h *host) {
	d.stop(h)
	d.start(h)
}

// supervise does what systemd does.
func (d *drill) supervise(h *host) {
	d.collectExit(h)
	if h.server == nil && !h.restartAt.IsZero() && time.Now().After(h.restartAt) {
		exit := h.exit
		h.restartAt, h.server = time.Time{}, d.spawn(h, append([]string{"server"}, d.serverFlags(h)...)...)
		h.exit = exit // the log still has it
	}
}

// collectExit checks why a server has ended, if it has, and schedules its restart.
func (d *drill) collectExit(h *host) {
	p := h.server
	if p == nil || !p.hasEnded() {
		return
	}
	h.server, h.disturbed = nil, true
	if p.killed.Load() {
		d.logf("  %s crashes while it changes its files; systemd restarts it", h)
		d.crashedAt, h.restartAt = time.Now(), time.Now().Add(restartDelay)
		return
	}
	if p.code != cli.ExitRemoved && p.code != cli.ExitReplaced && p.code != cli.ExitCorrupt {
		h.restartAt = time.Now().Add(restartDelay)
	}
	if exit := p.failure(); exit != h.exit {
		h.exit, h.exitSteps = exit, p.advice()
		d.logf("  %s exits with %d: %s", h, p.code, exit)
	}
	d.checkExit(h)
}

func (d *drill) updateLinks() {
	for _, a := range d.hosts {
		for _, b := range d.hosts {
			if a != b {
				d.network.OneWay(a.ip, b.ip, d.linkBetween(a, b))
			}
		}
	}
}

func (d *drill) linkBetween(a, b *host) memnet.Link {
	l := memnet.Link{Down: a.cut || b.cut, Delay: normalLatency}
	if a.isStandby != b.isStandby {
		l.Down, l.Delay = l.Down || d.sitesAreCut, max(l.Delay, d.SiteDelay)
	}
	return l
}

// run runs a command to completion. If it crashes, run repeats it, as the manual says.
func (d *drill) run(h *host, args ...string) *process {
	d.logf("  %s$ balsa %s", h, strings.Join(args, " "))
	p := d.runSilently(h, args...)
	if p.killed.Load() {
		d.logf("  the command crashes while it changes its files")
		if p = d.run(h, args...); advises(p.advice(), remedy.ClearTarget) { // it had just completed
			d.moveAside(h)
			return d.run(h, args...)
		}
		return p
	}
	if p.code != 0 || *showLogs {
		d.logf("  exit code %d: %s", p.code, p)
	}
	return p
}

func (d *drill) runSilently(h *host, args ...string) *process {
	p := d.spawn(h, args...)
	if synctest.Wait(); !d.await(10*time.Minute, p.hasEnded) {
		d.fail(adviceWorks, "balsa %s does not end:\n%s", strings.Join(args, " "), p)
	}
	synctest.Wait()
	return p
}

// command runs a client command against production.
func (d *drill) command(args ...string) *process {
	return d.run(d.laptop, append(args, "--endpoints", endpoints(d.members))...)
}

// requestMove also marks directories that are not flat, as an operator would who does not check.
func (d *drill) requestMove(h *host) {
	d.logf("  create %s on %s", datadir.MoveName, h)
	must(os.WriteFile(filepath.Join(h.data(), datadir.MoveName), nil, 0o600))
}

// moveAside gives a stopped server an empty directory, and keeps the old one.
func (d *drill) moveAside(h *host) (kept string) {
	d.checkFile(h)
	if h.unmounted[walMount] != "" { // a WAL is of no use without the rest
		d.mountOver(h)
	}
	kept = filepath.Join(h.dir, filepath.Base(d.newPath("data")))
	must(os.Rename(h.data(), kept), os.Mkdir(h.data(), 0o700))
	h.intact, h.corrupted, h.hasFile, h.outdated = false, false, false, false
	return kept
}
