package drill

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/root"
	"github.com/balsa-raft/balsa/internal/base/buildinfo"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

// process is one run of the program. Goroutines cannot be killed, so a kill disconnects them from the network and the
// disks, and lets them fail.
type process struct {
	host     *host
	link     string // to the host's files
	network  transport.Network
	stop     context.CancelFunc // SIGTERM
	crashIn  *atomic.Int64      // the number of changes to files before it is killed; may be nil
	killed   atomic.Bool
	killedAt atomic.Int64
	exited   atomic.Bool
	code     int

	cache      *pageCache
	diesInSync atomic.Bool

	stdout, stderr output
	logChecked     int // bytes of stderr
	adviceChecked  int

	mu    sync.Mutex
	owned []io.Closer
	steps remedy.Remedy
}

// hostRoot stands for the directory with a host's files, in arguments and in output.
const hostRoot = "/srv"

// spawn starts the program on a host.
func (d *drill) spawn(h *host, args ...string) *process {
	p := &process{host: h, link: d.newPath("process"), network: d.network.Host(h.ip), crashIn: d.crashIn}
	must(os.Symlink(h.dir, p.link))
	d.disks.processes.Store(filepath.Base(p.link), p)
	d.processes = append(d.processes, p)
	p.stdout.link, p.stderr.link = p.link, p.link
	if name := h.name; *showLogs {
		p.stderr.echo = func(text string) { fmt.Printf("%7s      | %s %s", clock(time.Now()), name, text) }
	}
	if d.LosesUnsynced {
		p.cache = &pageCache{random: rand.New(rand.NewPCG(d.Seed, uint64(d.paths)))}
	}
	env := d.environment(h)
	app := &cli.App{
		Version: buildinfo.DevVersion, Program: "balsa", Stdin: strings.NewReader(""),
		Stdout: &p.stdout, Stderr: slowLog{p},
		Getenv: func(name string) string { return env[name] }, Environ: func() []string { return nil },
		IsTerminal: func(io.Writer) bool { return false }, OnAdvice: p.record,
		Env: platform.Env{Network: p, LogBytes: d.LogBytes},
	}
	var own []string
	for _, arg := range args {
		own = append(own, strings.Replace(arg, hostRoot, p.link, 1))
	}
	ctx, stop := context.WithCancel(context.Background())
	p.stop = stop
	go func() {
		p.code = root.Run(ctx, app, own)
		p.release()
		p.exited.Store(true)
	}()
	return p
}

func (p *process) hasEnded() bool { return p.exited.Load() || p.killed.Load() }

// kill is SIGKILL.
func (p *process) kill() {
	if !p.killed.Swap(true) {
		must(os.Remove(p.link), os.WriteFile(p.link, nil, 0o600)) // for calls that bypass package vfs
		p.killedAt.Store(time.Now().UnixNano())
		p.stdout.close()
		p.stderr.close()
		p.release()
		p.stop()
	}
}

// losePower is a kill that also loses unsynced writes, if the plan says so.
func (p *process) losePower() {
	p.kill()
	p.cache.lose()
}

// own registers a socket or a lock to close when the process exits.
func (p *process) own(c io.Closer) {
	p.mu.Lock()
	p.owned = append(p.owned, c)
	p.mu.Unlock()
	if p.hasEnded() {
		p.release()
	}
}

func (p *process) release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.owned {
		c.Close()
	}
	p.owned = nil
}

func (p *process) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if p.hasEnded() {
		return nil, net.ErrClosed
	}
	conn, err := p.network.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return p.adopt(conn), nil
}

func (p *process) adopt(conn net.Conn) net.Conn {
	p.own(conn)
	return &limitedConn{Conn: conn, host: p.host}
}

func (p *process) Listen(ctx context.Context, network, address string) (net.Listener, error) {
	if p.hasEnded() {
		return nil, net.ErrClosed
	}
	l, err := p.network.Listen(ctx, network, address)
	if err != nil {
		return nil, err
	}
	p.own(l)
	return listener{l, p}, nil
}

type listener struct {
	net.Listener
	owner *process
}

func (l listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.owner.adopt(conn), nil
}

// failure returns the error with which the process has exited, or "".
func (p *process) failure() string {
	_, text, _ := strings.Cut("\n"+p.stderr.String(), "\nError: ")
	return strings.TrimSpace(text)
}

func (p *process) record(steps remedy.Remedy) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.steps = remedy.Join(p.steps, steps)
}

// advice returns the steps in the output and the error of the process.
func (p *process) advice() remedy.Remedy {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.steps
}

func (p *process) String() string {
	return strings.TrimSpace(fmt.Sprintf("%v\n%v", &p.stdout, &p.stderr))
}

// output is a stream of a process.
type output struct {
	link string
	echo func(string)

	mu     sync.Mutex
	text   bytes.Buffer
	closed bool
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if text := strings.ReplaceAll(string(b), o.link, hostRoot); !o.closed {
		if o.text.WriteString(text); o.echo != nil {
			o.echo(text)
		}
	}
	return len(b), nil
}

func (o *output) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}
