package starter

import (
	"context"
	"errors"
	"log/slog"
	"os"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/asynclog"
	"github.com/balsa-raft/balsa/internal/base/buildinfo"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/serverlog"
)

// Embedded configures a member inside an application, for the packages embed and etcdtest.
type Embedded struct {
	Flags     map[string]string // of "balsa server", by name
	JoinLogin *dial.Login       // for the servers in the setting "join"
	Logger    *slog.Logger      // if nil, the log settings apply
	// Complete, if not nil, adds what no flag can express to the loaded settings.
	Complete func(*loader.Server) error

	tempDir string // is deleted once the member has stopped: see StartTemporary
}

// StartEmbedded loads the settings, as "balsa server" does, and calls Start. See embed.Start.
func StartEmbedded(ctx context.Context, o Embedded) (*Service, error) {
	s, closeLog, err := o.configure()
	if err != nil {
		return nil, explainToApplication(err)
	}
	finish := func(err error) error {
		defer closeLog()
		err = explainToApplication(err)
		if err != nil { // an application may never read Err
			logStop(s.Logger, err)
		}
		if o.tempDir != "" {
			return errors.Join(err, osfile.RemoveAll(o.tempDir))
		}
		return err
	}
	return Start(ctx, Options{Server: s, BindsAtOnce: true, Finish: finish})
}

// configure returns the member's configuration. closeLog must be called once the member has stopped.
func (o Embedded) configure() (_ *loader.Server, closeLog func(), _ error) {
	s, warnings, err := o.load()
	if err != nil {
		return nil, nil, err
	}
	if o.Complete != nil {
		if err := o.Complete(s); err != nil {
			return nil, nil, err
		}
	}
	closeLog, err = o.openLog(s)
	if err != nil {
		return nil, nil, err
	}
	if _, err := s.Configure(warnings); err != nil {
		closeLog()
		return nil, nil, err
	}
	return s, closeLog, nil
}

func (o Embedded) load() (_ *loader.Server, warnings []string, _ error) {
	return Load(loader.Input{
		Flags: o.Flags, JoinLogin: o.JoinLogin, Version: buildinfo.Version(buildinfo.DevVersion),
		Embedded: true, Temporary: o.tempDir != "",
	})
}

// openLog sets the member's logger.
func (o Embedded) openLog(s *loader.Server) (closeLog func(), err error) {
	if o.Logger != nil {
		s.Logger, closeLog = asynclog.Wrap(o.Logger)
		return closeLog, nil
	}
	streams := serverlog.Streams{Stdout: os.Stdout, Stderr: os.Stderr}
	s.Logger, closeLog, err = serverlog.Open(streams, s.LogOutputs, s.LogLevel, s.LogFormat)
	return closeLog, err
}

func logStop(log *slog.Logger, err error) {
	if errors.Is(err, balsa.ErrRemoved) {
		log.Info("server stopped", "cause", err)
	} else {
		log.Error("server failed", "error", err)
	}
}
