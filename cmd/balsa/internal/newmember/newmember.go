// Package newmember has what the restore commands share: the flags and settings that describe the member of the new
// cluster, and the output. Package manualrestore has their logic.
package newmember

import (
	"io"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serverflags"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/manualrestore"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
)

// Member is the member whose data directory a restore creates.
type Member struct {
	manualrestore.Target
	// Env passes its warnings on to Warnings.
	Env offline.Env
	// Warnings gets each warning in one write. The progress and other notes go to the App's standard error.
	Warnings io.Writer
	Settings *loader.Server

	app *cli.App
}

// Load reads the server's settings: its flags, by name, and the environment and the configuration file. An error that
// is about them has condition.Invalid.
func Load(a *cli.App, warnings io.Writer, serverFlags map[string]string, o restore.Options) (*Member, error) {
	m := &Member{Env: offlinecli.Env(a), Warnings: warnings, app: a}
	m.Env.Warnf = func(format string, args ...any) { cli.Warnf(warnings, format, args...) }

	input := serverflags.InputOf(a, serverFlags)
	input.Offline = true
	settings, notes, err := starter.Load(input)
	if err == nil {
		err = settings.Place.CheckServiceDir()
	}
	if err != nil {
		return nil, cli.WithExitCode(err)
	}
	for _, text := range notes {
		m.Env.Warnf("%s", text)
	}
	m.Settings, o.WALDir = settings, settings.Dirs().WAL
	if m.Target, err = manualrestore.NewTarget(m.Env, settings.Settings, settings.Place.HasData, o); err != nil {
		return nil, cli.WithExitCode(err)
	}
	m.BackupURL = settings.Backup.URL
	return m, nil
}
