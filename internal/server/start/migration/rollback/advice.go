package rollback

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/start/migration"
)

// adviseOnTokens prints the end of the log, because the revision does not show changes to users and leases.
func (r *rollback) adviseOnTokens(last recovery.Position, self etcdMember, all []etcdMember) string {
	const file = "newest.db"
	old := shell.Path(filepath.Join(r.Settings.Dir, migration.FormerFiles))
	return "They differ if a member lagged, or if a lease expired between the stops of two members. In that case, " +
		"do not start etcd yet:\n" + shell.Steps(
		fmt.Sprintf("Choose the host with the highest term, and then index. This one has %v.", last),
		shell.Step("Only on that host, save its data", r.Program+" data salvage "+old+" "+file),
		"Copy "+file+" to all other hosts. Do not restore it with \"snapshot restore\", which is for Balsa.",
		shell.Step("On every host, run the command that it has printed here", r.commandFrom(file, self, all)),
		"Check that the new tokens match.")
}

// commandFrom returns the command that rolls this member back again, from a file. It lists the current members: the
// member's own --initial-cluster may be outdated. The newest directory has every write, so its leases can stay.
func (r *rollback) commandFrom(file string, self etcdMember, all []etcdMember) string {
	words := []string{
		r.Program, "migrate rollback --from", file, "--keep-leases", "--bump-revision", fmt.Sprint(2 * r.Bump),
		"--etcdutl", shell.Quote(r.Etcdutl), "--data-dir", shell.Path(r.Settings.Dir),
	}
	if wal := r.EtcdWAL; wal != "" {
		words = append(words, "--wal-dir", shell.Path(wal))
	}
	return strings.Join(append(words, "-- --name", shell.Quote(self.name),
		"--initial-advertise-peer-urls", shell.Quote(strings.Join(self.urls, ",")),
		"--initial-cluster", shell.Quote(strings.Join(initialCluster(all), ","))), " ")
}
