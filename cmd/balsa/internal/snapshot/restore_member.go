package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serverflags"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
	"github.com/balsa-raft/balsa/internal/server/offline/restore/detach"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
	"github.com/balsa-raft/balsa/vfs"
)

// newMember is the member whose data directory a restore creates, from a snapshot or from an archive.
type newMember struct {
	config   node.Config
	options  restore.Options
	warnings io.Writer

	// From the server's settings.
	name                  string
	otherNames            []string // the other members of the new cluster
	missingListenPeerURLs string   // see loader.Server.MissingListenPeerURLs
	backupURL             string
	identityFile          string // decrypts the archive
}

// loadNewMember reads the server's settings, and checks that they describe a member of a new cluster.
func loadNewMember(a *cli.App, request RestoreRequest) (*newMember, error) {
	settings, err := loadSettings(a, request)
	if err != nil {
		return nil, err
	}
	dir := settings.Dir
	if settings.Place.HasData { // an existing data directory changes what some settings mean
		cause := fmt.Errorf("%s is already the data directory of a server, and was not changed", dir)
		return nil, dirInUse(dir, &restore.TargetError{Err: cause})
	}
	config, err := initialMemberConfig(settings, request.Warnings)
	if err != nil {
		return nil, err
	}
	member := &newMember{
		config:   config,
		warnings: request.Warnings,
		options: restore.Options{
			History:       request.History,
			WithoutUsers:  request.WithoutUsers,
			Drill:         request.Drill,
			Memory:        !settings.OnDisk,
			PlaceholderDB: settings.PlaceholderDB,
			WALDir:        unusedWALDir(settings.Dirs().WAL, request.Warnings),
		},
		name:                  settings.Name,
		missingListenPeerURLs: settings.MissingListenPeerURLs(),
		backupURL:             settings.Backup.URL,
		identityFile:          settings.Backup.Keys.IdentityFile,
	}
	for _, listed := range settings.InitialCluster {
		if listed.Name != member.name {
			member.otherNames = append(member.otherNames, listed.Name)
		}
	}
	return member, nil
}

func loadSettings(a *cli.App, request RestoreRequest) (*loader.Server, error) {
	input := serverflags.InputOf(a, request.ServerFlags)
	input.Offline = true
	settings, warnings, err := starter.Load(input)
	if err != nil {
		return nil, cli.WithExitCode(err)
	}
	if err := settings.Place.CheckServiceDir(); err != nil {
		return nil, cli.WithExitCode(err)
	}
	for _, text := range warnings {
		cli.Warnf(request.Warnings, "%s", text)
	}
	return settings, nil
}

// initialMemberConfig returns the configuration with which the server would bootstrap a new cluster.
func initialMemberConfig(settings *loader.Server, warnings io.Writer) (node.Config, error) {
	start := settings.Settings
	if start.Existing { // kubeadm and kubespray leave it in the settings of a running member
		start.Existing = false
		fmt.Fprintln(warnings, "Warning: --initial-cluster-state existing is ignored: a restore bootstraps a new "+
			"cluster, so --initial-cluster must list all of its members, and be the same for each")
	}
	if len(start.JoinEndpoints) > 0 {
		return node.Config{}, cli.InputError("a server with --join gets its data from the cluster, not from a " +
			"backup: to bootstrap a new cluster from this backup, remove --join, and list all members in " +
			"--initial-cluster")
	}
	config, err := start.RestoreConfig()
	if err != nil {
		return node.Config{}, cli.WithExitCode(err)
	}
	return config, nil
}

// unusedWALDir returns --wal-dir, unless it has a WAL. The settings may be those of a server that is still running.
func unusedWALDir(dir string, warnings io.Writer) string {
	if dir == "" {
		return ""
	}
	if isEmpty, _ := datadir.IsEmptyVolume(vfs.OS(), dir); !isEmpty {
		cli.Warnf(warnings, "--wal-dir %s is not empty, and was not changed. When the restored member "+
			"starts, it moves an old WAL aside, unless that WAL's data directory is still in place", dir)
		return ""
	}
	return dir
}

// create runs a restore, and prints its result.
func (m *newMember) create(ctx context.Context, a *cli.App, progress *byteProgress,
	run func(restore.Options) (restore.Result, error),
) (Restored, error) {
	dir := m.config.Dir
	options := m.options
	options.Verifying = progress.phase("verifying " + dir)
	var result restore.Result
	err := interruptible(ctx, func() (err error) {
		defer progress.Clear()
		result, err = run(options)
		return err
	})
	if errors.Is(err, balsa.ErrDataDirNotEmpty) {
		return Restored{}, dirInUse(dir, err)
	}
	if errors.Is(err, detach.ErrRaiseTooLarge) {
		return Restored{}, cli.InputError("%w", err)
	}
	if err != nil {
		return Restored{}, err
	}
	if err := offline.RestoreOwner(dir, options.WALDir); err != nil { // a container's root may lack CAP_CHOWN
		first, _, _ := strings.Cut(err.Error(), "\n") // there is one line for each file
		cli.Warnf(m.warnings, "failed to give the restored files to the directory's owner: %s", first)
	}
	cli.Linef(a.Stdout, "%s has %s, restored and verified.", dir, describeContent(result.Content))
	if !options.IsExactCopy {
		fmt.Fprintln(a.Stdout, describeNewHistory(options.History, result.Leases))
		if result.Revision <= options.Above && restore.Bump(result.Revision, options.Above) > 0 {
			cli.Warnf(m.warnings, "the archive has revision %d, which clients may have seen. Unless this "+
				"member belongs to that cluster, restore again without --bump-revision.", options.Above)
		}
	}
	if options.Drill {
		fmt.Fprintln(a.Stdout, "This cluster is for a drill: it never uploads to an archive.")
	}
	return Restored{Result: result, Dir: dir, member: m}, nil
}

func describeNewHistory(h detach.History, leases int) string {
	text := "When the cluster starts, it raises the revision above all earlier ones, and compacts those."
	if leases > 0 && !h.KeepLeases {
		text += "\nThe leases cannot be renewed, and their keys expire after their TTL."
	}
	return text
}

func describeContent(c detach.Content) string {
	return contentOf(backup.Info{Keys: c.Keys, Leases: c.Leases, Revision: c.Revision})
}

func dirInUse(dir string, err error) error {
	move := remedy.Do(remedy.ClearTarget,
		"move that one away. Of a mount point or a symbolic link, move only the contents")
	if s, ok := unusedRestore(dir); ok {
		return cli.InputError("%w. It has a complete restore of revision %d, as cluster %x, that has never run. If "+
			"that is this restore, which was interrupted at its end, give the directory to the server's user, and "+
			"start the server. Otherwise choose a new directory with --data-dir, or %w",
			err, s.Origin.Revision, s.ClusterID, move.Err())
	}
	return cli.InputError("%w: choose a new directory with --data-dir, or %w", err, move.Err())
}

// unusedRestore reports whether a data directory has a complete restore, on which no server has started.
func unusedRestore(dataDir string) (_ datadir.State, ok bool) {
	dir, err := datadir.Find(vfs.OS(), dataDir)
	if err != nil {
		return datadir.State{}, false
	}
	s, err := datadir.Inspect(vfs.OS(), dir)
	return s, err == nil && s.Origin.Kind == datadir.FromBackup && !datadir.HasRun(vfs.OS(), dir)
}
