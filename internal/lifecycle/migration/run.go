package migration

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/etcd/etcddata"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/transport"
	"github.com/balsa-raft/balsa/vfs"
)

// Config describes the server that is started on etcd's data directory.
type Config struct {
	Dir, WALDir string // etcd's --data-dir and --wal-dir
	// Alone makes this member the only one, as --force-new-cluster does.
	Alone bool

	ListenPeer []string
	TLS        *transport.TLS
	// ListenHTTP are the addresses for health checks, with ClientTLS if they have TLS.
	ListenHTTP []string
	ClientTLS  *tls.Config

	// OpenStore opens an empty store in a directory, which the founder then moves to StoreName in Dir.
	OpenStore  func(dir string) (kv.Disk, error)
	StoreName  string
	CacheBytes int64

	// Check returns what would keep the server from starting. It is called while etcd can still be started again.
	Check func() error

	Logger   *slog.Logger
	Progress func(balsa.Progress)
	Status   *Status
}

// Error is a failure that a restart does not fix. Its text says what does.
type Error struct {
	Removed bool // from the cluster
	text    string
}

func (e *Error) Error() string { return e.text }

// Status says what a migration is doing. The zero value is ready to use.
type Status struct {
	mu     sync.Mutex
	text   string
	logged time.Time
}

func (s *Status) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.text == "" {
		return "converting etcd's data directory"
	}
	return s.text
}

// report logs for whom this member waits, when that changes and twice a minute.
func (m *member) report(message, members string) {
	s, text, attributes := m.Status, message, []any(nil)
	if members != "" {
		text, attributes = message+": "+members, []any{"waiting-for", members}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if text != s.text || time.Since(s.logged) > 30*time.Second {
		s.text, s.logged = text, time.Now()
		m.Logger.Info(message, attributes...)
	}
}

// Pending reports whether a directory has etcd's data or an interrupted migration. If it has Balsa's data too,
// only a restore counts: an etcd that was started there by mistake must not replace that.
func Pending(dir, walDir string) bool {
	if _, _, err := balsa.FolderOwner(dir); err == nil {
		return layout{dir, walDir}.isRestored()
	}
	return etcddata.IsDir(dir) || layout{dir, walDir}.isCommitted()
}

// Run makes c.Dir a Balsa data directory. It waits for the other members as long as it takes. Until a majority of them
// is swapped, it modifies none of etcd's files.
func Run(ctx context.Context, c Config) error {
	files := layout{c.Dir, c.WALDir}
	if err := vfs.OS().MkdirAll(files.work("")); err != nil {
		return err
	}
	lock, err := vfs.OS().Lock(files.work("lock"))
	if err != nil {
		return fmt.Errorf("another process is converting %s; stop it first: %w", c.Dir, err)
	}
	defer lock.Close()
	if !files.isCommitted() {
		if name, err := files.setAside(); err != nil {
			return err
		} else if name != "" {
			c.Logger.Warn("found a restored snapshot in member/; moved the previous data aside", "directory", name)
		}
		if err := convert(ctx, c, files); err != nil {
			if fatal := (*Error)(nil); errors.As(err, &fatal) && !fatal.Removed && files.isFenced() {
				return fmt.Errorf("%w; before you start etcd on this directory, follow \"Roll back to etcd\" in "+
					"docs/operate/migrate-from-etcd.md", err)
			}
			return err
		}
	}
	if err := files.finish(); err != nil {
		return err
	}
	c.Logger.Info("converted etcd's data directory", "data-dir", c.Dir, "etcd-files", KeptName)
	return nil
}

func convert(ctx context.Context, c Config, files layout) (err error) {
	m := &member{Config: c, files: files, peers: peers{changed: make(chan struct{}, 1), all: map[uint64]peer{}}}
	if m.etcd, err = openEtcd(ctx, c); err != nil {
		return err
	}
	defer m.etcd.Close() // after the fence
	if err := errors.Join(m.read(), c.Check()); err != nil {
		return err
	}
	defer m.tasks.Wait()
	ctx, m.fail = context.WithCancelCause(ctx)
	defer m.fail(nil)
	if err := m.listen(ctx); err != nil {
		return err
	}
	m.watch(ctx, m.log.Members)
	if err := m.await(ctx); err != nil {
		return err
	}
	return files.commit()
}

// openEtcd opens etcd's files once etcd has exited.
func openEtcd(ctx context.Context, c Config) (*etcddata.Dir, error) {
	for attempt := 0; ctx.Err() == nil; attempt++ {
		d, err := etcddata.OpenDir(c.Dir, c.WALDir)
		switch {
		case err == nil:
			return d, nil
		case !errors.Is(err, etcddata.ErrInUse):
			return nil, &Error{text: fmt.Sprintf("cannot convert etcd's data directory %s: %v", c.Dir, err)}
		case attempt%30 == 0:
			c.Logger.Warn("waiting for etcd to exit; it still uses the data directory", "data-dir", c.Dir)
		}
	}
	return nil, ctx.Err()
}

// read reads this member's state, and rejects one that cannot be converted.
func (m *member) read() (err error) {
	if m.log, err = m.etcd.Log(); err != nil {
		return &Error{text: fmt.Sprintf("cannot convert etcd's data directory %s: %v", m.Dir, err)}
	}
	self := slices.IndexFunc(m.log.Members, func(o etcddata.Member) bool { return o.ID == m.log.Member })
	if m.Alone && self >= 0 {
		m.log.Members, m.log.Voters = m.log.Members[self:self+1], [][]uint64{{m.log.Member}}
		m.log.Members[0].IsLearner = false
	}
	switch kept, _ := os.ReadDir(m.files.keptWAL()); {
	case m.etcd.Corrupt():
		return errCorruptAlarm
	case exists(m.files.keptSnap()) || len(kept) > 0:
		return &Error{text: fmt.Sprintf("%s has etcd's files from an earlier migration: move every %s away",
			m.Dir, KeptName)}
	case len(m.log.Members) == 0 || m.log.Cluster == 0:
		return &Error{text: fmt.Sprintf("etcd has not stored any members in %s: empty that directory, and start "+
			"again", m.Dir)}
	}
	if m.log.V2Keys {
		m.Logger.Warn("etcd has keys of the v2 API, which Balsa does not convert")
	}
	m.Logger.Info("found etcd's data directory", "data-dir", m.Dir, "etcd-version", m.etcd.Version,
		"cluster-id", fmt.Sprintf("%x", m.log.Cluster), "member-id", fmt.Sprintf("%x", m.log.Member),
		"members", len(m.log.Members), "last-index", m.log.LastIndex)
	if m.vote, err = m.files.readVote(); m.Alone {
		// Otherwise this member could wait for a founder among the members that it has given up.
		m.vote, m.ListenPeer = vote{}, nil
	}
	return err
}

// listen serves the other members and health checks until ctx ends.
func (m *member) listen(ctx context.Context) error {
	open := func(network, address string, serve func(net.Listener)) error {
		l, err := transport.ListenAt(network, address)
		if err != nil {
			return fmt.Errorf("cannot listen on %s: %w", address, err)
		}
		m.tasks.Go(func() { <-ctx.Done(); l.Close() })
		m.tasks.Go(func() { serve(l) })
		return nil
	}
	for _, address := range m.ListenPeer {
		network, rest := transport.SplitAddress(address)
		if err := open(network, rest, func(l net.Listener) { m.serve(ctx, l) }); err != nil {
			return err
		}
	}
	for _, address := range m.ListenHTTP {
		e, err := endpoint.ParseListen(address)
		if err == nil {
			err = open(e.Network, e.Address, func(l net.Listener) { m.serveHealth(l, e.Secure) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// serveHealth reports the member as live, so that a kubelet does not restart it, and as not ready.
func (m *member) serveHealth(l net.Listener, secure bool) {
	if secure {
		l = tls.NewListener(l, m.ClientTLS)
	}
	s := &http.Server{ReadTimeout: callTimeout, ErrorLog: slog.NewLogLogger(m.Logger.Handler(), slog.LevelDebug)}
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/livez":
			fmt.Fprintln(w, "ok")
		case r.URL.Path == "/health" && r.URL.Query().Get("serializable") == "true":
			fmt.Fprint(w, `{"health":"true","reason":""}`)
		default:
			http.Error(w, m.Status.String(), http.StatusServiceUnavailable)
		}
	})
	defer s.Close()
	_ = s.Serve(l) // until the listener is closed
}
