package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/asynclog"
	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/standby"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/serverenv"
	"github.com/balsa-raft/balsa/internal/wakeup"
	"github.com/balsa-raft/balsa/server"
	"github.com/balsa-raft/balsa/vfs"
)

const (
	waitPause = 250 * time.Millisecond
	// replaceTimeout is how long one attempt to replace the data directory lasts. The next one asks the peers again,
	// because an operator may have changed the members or recovered the cluster meanwhile.
	replaceTimeout = 30 * time.Second
)

// starter carries out the decisions of package startup.
type starter struct {
	Config
	log     *slog.Logger
	standby *standby.Standby
	started time.Time

	inspected datadir.State
	state     datadir.State // inspected, or Unusable
	wasMember bool
	recheck   bool  // time has passed since unusable was set
	unusable  error // why the member failed to open, if replacing the directory would fix that
	checked   bool  // preflight has succeeded
}

// Open determines which member the server is, and starts it. It returns as soon as the member runs, which may be before
// there is a leader: see server.Server.Ready. An error that an operator can act on is an *Error.
//
// While it waits for the other members, it serves the probes: see server.Standby.
func Open(ctx context.Context, c Config) (*Member, error) {
	c, err := c.normalize()
	if err != nil {
		return nil, err
	}
	log, flushLog := asynclog.Wrap(c.Server.Logger)
	c.Server.Logger = log
	s := &starter{Config: c, log: log, standby: standby.New(ctx, c.Server), started: time.Now()}
	s.Server.PeerURLs, s.Server.Seek = c.PeerURLs, s.seek
	s.wasMember, _ = startup.IsSupervised(ctx)
	running, err := s.start(ctx)
	if err != nil {
		flushLog()
		return nil, err
	}
	return newMember(s, running, flushLog), nil
}

// start takes steps until the server runs.
func (s *starter) start(ctx context.Context) (*server.Server, error) {
	defer s.standby.Close()
	for {
		running, err := s.step(ctx)
		if err != nil {
			return nil, s.explain(err, nil)
		}
		if running != nil {
			return running, nil
		}
	}
}

// settings returns the input for the decisions of package startup.
func (s *starter) settings() startup.Settings {
	flags := startup.Settings{Mode: startup.ModeNew, AutoReplace: s.Server.AutoReplace, WasMember: s.wasMember}
	if len(s.Join) > 0 {
		flags.Mode = startup.ModeJoin
	} else if s.Existing {
		flags.Mode = startup.ModeExisting
	}
	return flags
}

// step inspects the data directory, decides, and acts. It returns nil, nil if another step has to follow.
func (s *starter) step(ctx context.Context) (_ *server.Server, err error) {
	if s.state, err = datadir.Inspect(vfs.OS(), s.Server.Dir); err != nil {
		return nil, err
	}
	if before := s.inspected; before.Kind != "" && !before.Is(s.state) {
		if _, supervised := startup.IsSupervised(ctx); supervised && s.recheck {
			return nil, datadir.ErrChanged
		}
	}
	if s.inspected = s.state; s.unusable != nil && s.state.Condition() == nil {
		s.state.Kind, s.state.Err = datadir.Unusable, s.unusable
	}
	if s.state.Member != 0 {
		s.configureExisting(s.state.ClusterID, uint64(s.state.Member))
	}
	for r := (response{}); err == nil; {
		switch d := startup.Decide(s.state.Kind, s.settings(), r.peers); d.Action {
		case startup.Ask:
			r, err = s.ask(ctx)
		case startup.Add:
			r, err = s.add(ctx)
		default:
			return s.act(ctx, d, r)
		}
		err = cmp.Or(ctx.Err(), err)
	}
	return nil, err
}

func (s *starter) act(ctx context.Context, d startup.Decision, r response) (*server.Server, error) {
	if r.member != 0 {
		s.configureExisting(r.cluster, r.member)
	}
	s.wasMember = s.wasMember || r.peers == startup.Known
	switch d.Action {
	case startup.Install:
		return nil, datadir.Install{FS: vfs.OS(), Dir: s.Server.Dir, Layout: datadir.Restore}.Finish()
	case startup.Fence:
		return nil, cmp.Or(host.Fence(vfs.OS(), s.Server.Dir, r.cluster),
			datadir.FencedError(s.Server.Dir, s.state.ClusterID, r.cluster))
	case startup.Replace:
		if s.state.Kind == datadir.Unusable && s.recheck { // an operator may have put the right files back
			s.unusable = nil
			return nil, nil
		}
		return s.replace(ctx, r)
	case startup.Bootstrap:
		s.configureInitial()
		return s.open(ctx)
	case startup.Join:
		s.log.Info("this server is a member; starting it for the first time", "member-id", hex(r.member),
			"cluster-id", hex(r.cluster))
		return s.join(ctx, r)
	case startup.Run:
		return s.run(ctx)
	}
	cause := cmp.Or(r.cause, s.state.Condition(), errors.New("the data directory is empty, but its cluster exists"))
	if d.Action == startup.Wait && (d.Limit == 0 || time.Since(s.started) < d.Limit) {
		if own, ok := errors.AsType[*condition.Condition](s.state.Condition()); ok && r.cause != nil {
			cause = fmt.Errorf("%w; %w", own.Cause, r.cause)
		}
		return nil, s.wait(ctx, d.Condition, cause)
	}
	if condition.Of(cause) != d.Condition {
		cause = condition.New(d.Condition, cause, "")
	}
	return nil, s.explain(cause, r.endpoints)
}

func (s *starter) wait(ctx context.Context, kind condition.Kind, cause error) error {
	message := "cannot join yet; retrying"
	switch {
	case kind == condition.NoWAL:
		message = "waiting for the WAL's disk, or for another member"
	case s.state.Kind != datadir.Empty || kind == condition.Replacing:
		kind, message = condition.Replacing, "waiting to replace this member's data directory"
	default:
		kind = condition.Joining
	}
	if s.recheck = true; s.standby.Wait(kind, cause.Error()) {
		s.log.Warn(message, "cause", cause.Error(), "advice", kind.Remedy(condition.Member{Dir: s.Server.Dir}))
	}
	err := s.standby.ServePeers(s.standby.Reject)
	wakeup.Sleep(ctx, waitPause)
	return cmp.Or(err, ctx.Err())
}

// open starts the member. If its directory turns out to be unusable, the next step handles that.
func (s *starter) open(ctx context.Context) (*server.Server, error) {
	s.standby.Close()
	running, err := server.Open(datadir.WithInspected(ctx, s.inspected), s.Server)
	if condition.Of(err).Replaceable() && s.unusable == nil {
		s.unusable, s.started, s.recheck = err, time.Now(), false
		return nil, nil
	}
	return running, err
}

// run starts the member that owns the data directory.
func (s *starter) run(ctx context.Context) (*server.Server, error) {
	// If the cluster has not bootstrapped yet, only the settings say who the members are.
	if s.configureInitial(); s.Server.ID != uint64(s.state.Member) || s.Server.Cluster() != s.state.ClusterID {
		s.configureExisting(s.state.ClusterID, uint64(s.state.Member))
		s.log.Info("the data directory determines this member's identity; the cluster flags are used only to find "+
			"its peers", "member-id", hex(s.Server.ID), "cluster-id", hex(s.state.ClusterID))
	}
	if s.state.Replacing {
		s.inheritOrigin(ctx, response{})
	}
	running, err := s.open(ctx)
	if running == nil {
		return nil, err
	}
	st := running.Status()
	if st.LastIndex == 0 && st.Term == 0 { // a migrated member has a term
		s.log.Warn("the data directory is still empty, and this member is waiting for its initial cluster to "+
			"bootstrap. If the initial members were given other addresses, that will never happen: stop this server, "+
			"delete the directory, and start it again", "data-dir", s.Server.Dir)
	}
	if len(s.Join) == 0 && len(st.Members) == 1 && len(s.others()) > 0 {
		s.log.Warn("this server is the only member of its cluster, but --initial-cluster lists others",
			"advice", `if they should be one cluster, run "balsa doctor" with the endpoints of all of them`)
	}
	return running, nil
}

// join starts a member of an existing cluster in a new directory.
func (s *starter) join(ctx context.Context, r response) (*server.Server, error) {
	s.inheritOrigin(ctx, r)
	return s.open(ctx)
}

// inheritOrigin gives a new directory the same protections as the other directories of a migrated cluster. It must run
// before the member starts, or a crash in between would leave the directory unprotected permanently.
func (s *starter) inheritOrigin(ctx context.Context, r response) {
	origin, migrated := s.askOrigin(ctx, r)
	//mutant:true replacement-lets-etcd-start
	if !migrated {
		return
	}
	if err := protect(s.Server.Dir, cmp.Or(r.cluster, s.state.ClusterID), origin); err != nil {
		s.log.Warn("failed to keep etcd from starting on the data directory", "error", err)
	}
}

// protect writes only to a directory that is still new. A volume may have been mounted during the queries.
func protect(dir string, cluster uint64, origin datadir.Origin) error {
	files := vfs.OS()
	if err := files.MkdirAll(dir); err != nil {
		return err
	}
	lock, err := datadir.Lock(files, dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	now, err := datadir.Inspect(files, dir)
	if isNew := now.Kind == datadir.Empty || now.Replacing && now.ClusterID == cluster; err != nil || !isNew {
		return err
	}
	return errors.Join(datadir.BlockEtcd(files, dir), origin.Write(files, dir, cluster))
}

func (s *starter) replace(ctx context.Context, r response) (*server.Server, error) {
	if cause := s.state.Condition(); cause != nil {
		s.log.Error("the data directory is unusable; replacing it", "error", s.explain(cause, nil))
	}
	s.standby.ClosePeers() // balsa.Replace serves that port
	s.standby.Wait(condition.Replacing, "waiting for a quorum to replace this member's data directory")
	c := s.Server
	config := balsa.Config{
		Dir: c.Dir, ID: balsa.NodeID(c.ID), Join: c.Join, TLS: c.PeerTLS, Logger: s.log,
		Listen: c.ListenPeer, ListenAlso: c.ListenPeerAlso, Network: serverenv.From(ctx).Network,
		HeartbeatInterval: c.HeartbeatInterval, ElectionTimeout: c.ElectionTimeout,
		Seek: func(ctx context.Context) []string { return append(s.seek(ctx), r.responded...) },
	}
	if len(s.PeerURLs) > 0 && s.undialable() == "" {
		config.Advertise = addressOf(s.PeerURLs[0])
	}
	attempt, cancel := context.WithTimeout(datadir.WithInspected(datadir.ForServer(ctx), s.inspected), replaceTimeout)
	defer cancel()
	switch err := balsa.Replace(attempt, config); {
	case err == nil:
		s.unusable = errors.New("replaced") // a second failure ends the start
		return s.join(ctx, r)
	case errors.Is(err, balsa.ErrNoLeader): // it has no peers
		return nil, cmp.Or(s.state.Condition(), r.cause, err)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, datadir.ErrChanged):
		s.recheck = true
		return nil, ctx.Err()
	default:
		return nil, err
	}
}

// preflight checks the ports and the data directory before the membership is changed.
func (s *starter) preflight(ctx context.Context) error {
	s.standby.Close()
	if err := standby.CanListen(ctx, s.Server); err != nil {
		return err
	}
	return probeDir(s.Server.Dir)
}

// probeDir fails if the directory is not writable. It leaves the directory as it was, present or not.
func probeDir(dir string) error {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		defer os.Remove(dir)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	probe := filepath.Join(dir, datadir.ProbeName)
	if err := os.WriteFile(probe, []byte("Balsa looks whether it may write here"), 0o600); err != nil {
		return err
	}
	return os.Remove(probe)
}

// configureExisting configures the server as a member of an existing cluster.
func (s *starter) configureExisting(cluster, id uint64) {
	s.Server.Members, s.Server.ClusterID = nil, 0
	s.Server.Join, s.Server.ID = cluster, id
}

// configureInitial configures the server as an initial member of the cluster in the settings.
func (s *starter) configureInitial() {
	members, self := s.Members()
	s.Server.Members, s.Server.ClusterID = members, server.ClusterID(idsOf(members))
	s.Server.Join, s.Server.ID = 0, self
}

func idsOf(members []server.Member) (ids []uint64) {
	for _, m := range members {
		ids = append(ids, m.ID)
	}
	return ids
}

func hex(id uint64) string { return fmt.Sprintf("%x", id) }
