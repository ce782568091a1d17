package starter

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/server/settings/rehearsal"
)

// Load reads a server's settings, and locates its data directory. If the settings are invalid, it returns the first
// error.
func Load(in loader.Input) (_ *loader.Server, warnings []string, _ error) {
	draft := loader.Parse(in)
	c, warnings, errs := draft.Complete(memberdir.Locate(draft.Search))
	if len(errs) > 0 {
		return nil, nil, errs[0]
	}
	reload, dir := c.RestartLoader(in, memberdir.Locate), c.Dir
	c.LoadRestart = func() rehearsal.Loaded {
		l := reload()
		l.ForeignFiles = memberdir.ForeignFiles(dir)
		return l
	}
	return c, warnings, nil
}

// Check validates the settings and the data directory as a start would, but writes nothing.
func Check(in loader.Input) loader.Report {
	draft := loader.Parse(in)
	c, warnings, errs := draft.Complete(memberdir.Locate(draft.Search))
	if len(errs) == 0 { // invalid settings may point to the wrong directory
		var more []string
		more, errs = checkDataDir(c)
		warnings = append(warnings, more...)
	}
	if len(errs) == 0 {
		if err := c.ConfigureBackup(); err != nil {
			errs = append(errs, err)
		}
	}
	return loader.Report{Settings: draft.Used(len(errs) == 0), Warnings: warnings, Errors: errs}
}

// checkDataDir returns the problems with the data directory that a start would have.
func checkDataDir(c *loader.Server) (warnings []string, errs []error) {
	warnings = c.Place.Warnings(&c.Settings)
	if err := c.Place.CheckServiceDir(); err != nil { // the service's start would differ
		return append(warnings, err.Error()), nil
	}
	state, err := c.Place.InspectFor(&c.Settings)
	if state.Kind == datadir.Unreadable {
		err = state.Err
	}
	switch {
	case errors.Is(err, fs.ErrPermission): // the server may have another user
		return append(warnings, fmt.Sprintf("the data directory was not checked (%v): run this command as the "+
			"server's user", err)), nil
	case err != nil:
		errs = append(errs, loader.Invalid("cannot check the data directory: %w", err))
	case state.Kind == datadir.Mixed || state.Kind == datadir.StrayEtcd:
		errs = append(errs, state.Condition())
	}
	if c.ForceNew && !c.Place.HasData {
		errs = append(errs, loader.Invalid("--force-new-cluster needs the data of a surviving member, and there is "+
			"none in %s", c.Dir))
	}
	return warnings, errs
}
