package rollback

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// etcdMember is a member in the form that etcdutl needs.
type etcdMember struct {
	name string
	urls []string
}

// initialCluster returns the elements of --initial-cluster, in the same order on every host.
func initialCluster(all []etcdMember) (cluster []string) {
	for _, m := range all {
		for _, url := range m.urls {
			cluster = append(cluster, m.name+"="+url)
		}
	}
	slices.Sort(cluster)
	return cluster
}

func (r *rollback) buildFromMember(ctx context.Context, dir string, of recovery.Report, s *kv.Store) (string, error) {
	secure := len(r.Settings.PeerURLs) > 0 && strings.HasPrefix(r.Settings.PeerURLs[0], "https")
	var self etcdMember
	var all []etcdMember
	for _, m := range of.Groups[0].Members {
		if len(m.PeerURLs) == 0 { // a member publishes them only if it has several
			m.PeerURLs = []string{transport.URLOf(m.Address, secure)}
		}
		if member := (etcdMember{m.NameOrID(), m.PeerURLs}); m.Voter {
			if all = append(all, member); m.ID == of.Member {
				self = member
			}
		}
	}
	// The directory has addresses, but does not say whether they have TLS.
	if !slices.ContainsFunc(self.urls, func(u string) bool { return slices.Contains(r.Settings.PeerURLs, u) }) &&
		self.name != "" {
		return "", badinput.Errorf(`pass this member's flags after "--", with --initial-advertise-peer-urls %s or the `+
			"same with https", shell.Quote(self.urls[0]))
	}
	result, err := r.build(ctx, dir, s, false, self, all)
	return result + "\n" + r.adviseOnTokens(of.Groups[0].Last, self, all), err
}

// defaultCluster returns the --initial-cluster of a sole member at the default URL, which never had to set it.
func defaultCluster(name string, of recovery.Report) []settings.Member {
	isSole := len(of.Groups) > 0 && len(of.Groups[0].Members) == 1
	if !isSole || of.Groups[0].Members[0].Address != transport.AddressOf(defaultPeerURL) {
		return nil
	}
	return []settings.Member{{Name: name, PeerURLs: []string{defaultPeerURL}}}
}

// buildFromFile takes in whole the member's own state if that has every acknowledged write, and otherwise nil.
func (r *rollback) buildFromFile(
	ctx context.Context, dir string, of recovery.Report, whole *kv.Store,
) (result string, err error) {
	start := r.Settings
	start.Existing, start.JoinEndpoints = false, nil
	if len(start.InitialCluster) == 0 {
		start.InitialCluster = defaultCluster(start.Name, of)
	}
	if err := start.CheckInitialCluster(); err != nil || len(start.InitialCluster) == 0 {
		return "", badinput.Errorf("--from needs --name, --initial-advertise-peer-urls, and all members in " +
			`--initial-cluster, after "--"`)
	}
	var all []etcdMember
	for _, m := range start.InitialCluster {
		all = append(all, etcdMember{m.Name, m.PeerURLs})
	}
	self := all[slices.IndexFunc(all, func(m etcdMember) bool { return m.name == start.Name })]
	err = offline.WithStore(ctx, func(open backup.OpenDisk) (*kv.Store, error) {
		store, info, err := backup.Read(r.From, backup.Options{OpenDisk: open, SkipHash: true, SkipHistory: true})
		r.OnRead(info)
		return store, err
	}, func(store *kv.Store) (err error) {
		// With several hosts, only the file and the flags may decide: a lagging member would get other data.
		losesNothing := len(all) == 1 && whole != nil && hasSameLeases(store, whole)
		result, err = r.build(ctx, dir, store, !losesNothing && !r.KeepLeases, self, all)
		return err
	})
	return result, err
}

// build has etcdutl create a data directory, in the format of its own version.
func (r *rollback) build(
	ctx context.Context, dir string, store *kv.Store, endsLeases bool, self etcdMember, all []etcdMember,
) (string, error) {
	if self.name == "" {
		return "", badinput.Errorf("this member is no voter: roll back the others, and add it to etcd as a new member")
	}
	if _, err := exec.LookPath(r.Etcdutl); err != nil {
		return "", badinput.Errorf("%w: install etcd's tools, or set --etcdutl (for etcd 3.4, to its etcdctl)", err)
	}
	store.Detach()
	raise := store.Raise
	if endsLeases {
		raise = func(by int64) error { return store.RequireNewHistory(by, true) }
	}
	if err := raise(r.Bump); err != nil {
		return "", err
	}
	revision, _ := store.Revision()
	if revision <= r.reached { // watchers would miss writes
		return "", badinput.Errorf("etcd would start at revision %d, but this member has reached %d: raise "+
			"--bump-revision on all hosts", revision, r.reached)
	}
	file, restored := filepath.Join(dir, "snapshot.db"), filepath.Join(dir, "restored")
	ended, err := writeForEtcd(store, file)
	if err != nil {
		return "", err
	}
	cluster := initialCluster(all)
	sum := sha256.New()
	write, err := store.Snapshot() // its bytes depend only on the state
	if fmt.Fprintln(sum, cluster); err != nil {
		return "", err
	} else if err := write(sum); err != nil {
		return "", err
	}
	token := fmt.Sprintf("%x", sum.Sum(nil)[:8])
	output, err := exec.CommandContext(ctx, r.Etcdutl, "snapshot", "restore", file, "--data-dir", restored,
		"--name", self.name, "--initial-advertise-peer-urls", strings.Join(self.urls, ","),
		"--initial-cluster", strings.Join(cluster, ","), "--initial-cluster-token", token).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", r.Etcdutl, err, output)
	}
	if !etcddata.IsDir(restored) {
		return "", badinput.Errorf("%s has not created etcd's files, and may be a link to Balsa: pass etcd's own "+
			"program in --etcdutl", r.Etcdutl)
	}
	result := fmt.Sprintf("etcd starts at revision %d, with the token %s. All hosts must print the same token.",
		revision, token)
	if ended > 0 {
		result += fmt.Sprintf("\nLeases that have ended: %d. Clients may have seen newer data, so they cannot renew "+
			"them, and their keys expire after one TTL.", ended)
	}
	member := filepath.Join(dir, datadir.EtcdDir)
	return result, errors.Join(osfile.Rename(filepath.Join(restored, datadir.EtcdDir), member), osfile.Remove(file),
		vfs.OS().SyncDir(etcddata.SnapDir(dir)), vfs.OS().SyncDir(member))
}
