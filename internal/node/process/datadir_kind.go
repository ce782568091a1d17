package process

import (
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// A data directory belongs either to Open or to OpenHost. Its groups show which. Until it has any, a marker file does.
const singleKind, hostKind = datadir.SingleName, datadir.HostName

// KindsOf returns the kinds of a data directory that holds the stored groups. It returns none if the directory has
// neither groups nor a marker. It returns both if 0.2.0 let Open and OpenHost write to it: each then continues with its
// own data.
func KindsOf(fsys vfs.FS, dir string, stored []raft.GroupID) (kinds []string, err error) {
	if slices.Contains(stored, SoleGroup) {
		kinds = append(kinds, singleKind)
	}
	if slices.ContainsFunc(stored, func(id raft.GroupID) bool { return id != SoleGroup }) {
		kinds = append(kinds, hostKind)
	}
	if len(kinds) > 0 {
		return kinds, nil
	}
	names, err := fsys.List(dir)
	return slices.DeleteFunc(names, func(name string) bool { return name != singleKind && name != hostKind }), err
}

// checkKind rejects a data directory of the other kind, which would look empty. It marks one that has no kind yet.
func (p *Process) checkKind() error {
	dir := p.config.Dir
	kind, mismatch := singleKind, "a host with many groups: open it with OpenHost"
	if p.config.ManyGroups {
		kind, mismatch = hostKind, "a single group or of a server: open it with Open or balsa server"
	}
	kinds, err := KindsOf(p.stage, dir, p.Host.Stored())
	switch {
	case err != nil || slices.Contains(kinds, kind):
		return err
	case len(kinds) > 0:
		return fmt.Errorf("balsa: %s is the data directory of %s, or use another directory", dir, mismatch)
	}
	return datadir.SetMarker(p.stage, fspath.Join(dir, kind), true)
}
