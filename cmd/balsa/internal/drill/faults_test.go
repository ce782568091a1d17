package drill

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// Platform faults and operator mistakes. A fault lasts until the operator fixes it by following advice.

func (d *drill) partition(h *host) {
	d.logf("  cut %s off from the other members", h)
	h.cut, h.disturbed = true, true
	d.updateLinks()
}

func (d *drill) heal() (healed bool) {
	if d.sitesAreCut {
		d.logf("  repair the link between the sites")
		d.sitesAreCut, healed = false, true
	}
	for _, h := range filter(d.hosts, func(h *host) bool { return h.cut }) {
		d.logf("  repair the network of %s", h)
		h.cut, healed = false, true
	}
	d.updateLinks()
	return healed
}

func (d *drill) fillDisk(h *host) {
	d.logf("  fill the disk of %s", h)
	h.full.Store(true)
	h.disturbed = true
}

func (d *drill) freeSpace() (freed bool) {
	for _, h := range d.hosts {
		if h.full.Swap(false) {
			d.logf("  free space on %s", h)
			freed = true
		}
	}
	return freed
}

// some returns one member, or occasionally several or all.
func (d *drill) some(h *host) []*host {
	switch d.random.IntN(5) {
	case 0, 1:
		return d.members
	case 2:
		return filter(d.members, func(o *host) bool { return o == h || d.random.IntN(2) == 0 })
	}
	return []*host{h}
}

// whileDown stops hosts, changes their disks, and reboots them in random order.
func (d *drill) whileDown(hosts []*host, change func(*host)) {
	switch d.random.IntN(3) {
	case 0:
		d.kill(hosts...)
	case 1:
		d.powerOff(hosts...)
	default:
		d.stop(hosts...)
	}
	for _, h := range hosts {
		d.checkFile(h)
		change(h)
		h.intact = false
	}
	for _, i := range d.random.Perm(len(hosts)) {
		d.start(hosts[i])
		d.sleep(d.duration(3 * time.Second))
	}
}

func (d *drill) wipe(h *host) {
	d.logf("  wipe the disk of %s", h)
	d.destroy(func() { must(os.RemoveAll(d.moveAside(h))) })
	h.emptied = true
}

// wipeRunning is rm -rf under a server.
func (d *drill) wipeRunning(h *host) {
	h.disturbed, h.wipedUnder = true, h.server
	wasServing := d.read(h, true) != nil // one that is still starting creates a new directory
	if d.wipe(h); wasServing && len(d.members) == 1 {
		d.destroy(func() {
			// With --backup-auto-restore, the same process may have stopped the member and restored a new directory.
			if d.sleep(3 * time.Second); h.server == h.wipedUnder && d.write(h) != nil &&
				len(filesIn(filepath.Join(h.member(), datadir.WALDir))) == 0 {
				d.fail(nothingLost, "%s still acknowledges writes, which go to deleted files", h)
			}
		})
	}
}

// The volumes of a host.
const dataMount, walMount = ".", datadir.WALDir

// mountPointOf returns the path of a volume, relative to the data directory.
func (h *host) mountPointOf(volume string) string {
	if volume == walMount && h.member() != h.data() {
		return filepath.Join(datadir.EtcdDir, volume)
	}
	return volume
}

func (d *drill) unmount(h *host, volume string) {
	mountPoint := h.mountPointOf(volume)
	at := filepath.Join(h.data(), mountPoint)
	if len(h.unmounted) > 0 || len(filesIn(at)) == 0 {
		return
	}
	d.logf("  %s fails to mount %s", h, filepath.Join(dataDir, mountPoint))
	h.mountPoint, h.unmounted[volume] = mountPoint, filepath.Join(h.dir, filepath.Base(d.newPath("volume")))
	must(os.Rename(at, h.unmounted[volume]), os.Mkdir(at, 0o700))
	if mountPoint == dataMount {
		h.emptied, h.hasFile = true, false
	}
}

// mountOver mounts a host's volume. What was written to the mount point is hidden, and still exists.
func (d *drill) mountOver(h *host) {
	for _, volume := range h.unmounted {
		d.logf("  mount %s on %s", filepath.Join(dataDir, h.mountPoint), h)
		at := filepath.Join(h.data(), h.mountPoint)
		d.reverted = d.reverted || d.hasServed(h)
		_ = os.Rename(at, volume+".hidden") // a wipe may have removed it
		must(os.MkdirAll(filepath.Dir(at), 0o700), os.Rename(volume, at))
		h.intact, h.disturbed, h.hasFile = false, true, exists(filepath.Join(h.data(), operatorFile))
		clear(h.unmounted)
	}
}

// hasServed reports whether a host has been a member with the directory that it has now.
func (d *drill) hasServed(h *host) bool {
	return d.mayFork() || len(filesIn(filepath.Join(h.member(), datadir.WALDir))) > 0
}

// mount mounts what is missing on the hosts, and restarts them.
func (d *drill) mount(hosts ...*host) bool {
	hosts = filter(hosts, func(h *host) bool { return len(h.unmounted) > 0 })
	d.stop(hosts...)
	for _, h := range hosts {
		if h.unmounted[walMount] != "" { // the hidden WAL is of no use without its directory
			d.destroy(func() { d.mountOver(h) })
		}
		d.mountOver(h)
	}
	d.start(hosts...)
	return len(hosts) > 0
}

// mountLate starts servers too early, and then mounts their volumes under them.
func (d *drill) mountLate(h *host) {
	hosts := d.some(h)
	d.whileDown(hosts, func(h *host) { d.unmount(h, dataMount) })
	d.sleep(d.duration(10 * time.Second))
	for _, h := range hosts {
		if h.unmounted[dataMount] == "" {
			continue
		}
		p, isServing := h.server, d.read(h, true) != nil
		if d.mountOver(h); isServing && p == h.server {
			before := version(h.data())
			d.await(restartDelay-time.Second, p.hasEnded)
			if d.stop(h); version(h.data()) != before {
				d.fail(nothingLost, "%s has written to the volume that was mounted over its directory", h)
			}
			d.start(h)
		}
	}
}

// replaceDisk deletes a host's data, and puts a copy of a directory in its place.
func (d *drill) replaceDisk(h *host, source string) {
	d.destroy(func() { must(os.RemoveAll(d.moveAside(h)), copyTree(source, h.data())) })
	d.reverted, h.corrupted, h.hasFile = true, d.everCorrupted, exists(filepath.Join(h.data(), operatorFile))
}

func (d *drill) revert(h *host) {
	if len(h.copies) > 0 {
		i := max(0, len(h.copies)-1-d.random.IntN(3)/2)
		d.logf("  revert the disk of %s to snapshot %d", h, i+1)
		d.replaceDisk(h, h.copies[i].dir)
		since := filter(d.required, func(w *write) bool { return w.host == h && w.at.After(h.copies[i].at) })
		if len(since) > 3 {
			h.revertedTo = h.identity()
		}
	}
}

// restoreOver copies old files over the current ones, as tar and restic do.
func (d *drill) restoreOver(h *host) {
	// The writes on an unmounted WAL disk could not be counted once their directory has another history.
	if len(h.copies) == 0 || h.unmounted[walMount] != "" {
		return
	}
	d.logf("  extract a file backup over the data directory of %s", h)
	d.destroy(func() { must(copyTree(h.copies[len(h.copies)-1].dir, h.data())) })
	d.reverted, h.corrupted, d.everCorrupted = true, true, true
}

// copyFromPeer "repairs" a member with another one's directory.
func (d *drill) copyFromPeer(h *host) {
	if others := filter(d.others(h), func(o *host) bool { return len(o.copies) > 0 }); len(others) > 0 {
		from := pick(d, others)
		d.whileDown([]*host{h}, func(*host) {
			d.logf("  give %s a disk snapshot of %s", h, from)
			d.replaceDisk(h, from.copies[len(from.copies)-1].dir)
		})
	}
}

func (d *drill) swapDisks(h *host) {
	if others := d.others(h); len(others) > 0 {
		other := pick(d, others)
		d.stop(h, other)
		d.logf("  swap the disks of %s and %s", h, other)
		h.dir, other.dir = other.dir, h.dir
		h.disk, other.disk = other.disk, h.disk
		h.name, other.name = other.name, h.name // the settings move with the disks, except for the addresses
		d.initialCluster, d.reconfigured = initialCluster(d.members...), true
		d.start(h, other)
	}
}

func (d *drill) corrupt(h *host) {
	files := filter(filesIn(h.data()), func(path string) bool { return filepath.Base(path) != operatorFile })
	if len(files) == 0 {
		return
	}
	path := pick(d, files)
	b, err := os.ReadFile(path)
	must(err)
	d.destroy(func() {
		name, used := strings.TrimPrefix(path, h.data()+"/"), len(trimZeros(b))
		switch at := int(d.random.Float64() * float64(used)); d.random.IntN(5) {
		case 4:
			d.logf("  run rm -r wal/* wal-summary on %s", h)
			for _, path := range files {
				if strings.HasPrefix(path, filepath.Join(h.member(), datadir.WALDir)) {
					must(os.Remove(path))
				}
			}
		case 0:
			d.logf("  delete %s on %s", name, h)
			must(os.Remove(path))
		case 1:
			d.logf("  truncate %s on %s to %d of %d bytes", name, h, at, used)
			must(os.Truncate(path, int64(at)))
		default:
			d.logf("  flip a bit of %s on %s at byte %d of %d", name, h, at, used)
			b[at] ^= 4
			must(os.WriteFile(path, b, 0o600))
		}
	})
	h.corrupted, d.everCorrupted = true, true
}

// foreignStore gives a member the store of another one, or an old one of its own.
func (d *drill) foreignStore(h *host) {
	from := pick(d, d.members)
	if len(from.copies) == 0 || from == h || !exists(filepath.Join(h.member(), datadir.StoreDir)) {
		return
	}
	d.logf("  give %s the store of a disk snapshot of %s", h, from)
	store := filepath.Join(h.member(), datadir.StoreDir)
	d.destroy(func() {
		source, err := datadir.StorePath(vfs.OS(), from.copies[0].dir)
		must(err, os.RemoveAll(store), copyTree(source, store))
	})
	h.corrupted, d.everCorrupted = true, true
}

// testHost returns a non-production host that gets production's settings.
func (d *drill) testHost() *host {
	h := d.newHost(fmt.Sprint("test", len(d.hosts)))
	h.isTest = true
	return h
}

// runTest restores the archive on another host, and writes to that cluster.
func (d *drill) runTest(flags ...string) {
	if !d.Backup {
		return
	}
	h := d.testHost()
	if recent := filter(d.claimed, d.isOfThisCluster); len(recent) > 0 && d.random.IntN(2) == 0 {
		flags = append(flags, "--revision", fmt.Sprint(pick(d, recent).revision), "--users-from", "point")
	}
	args := slices.Concat([]string{"backup", "restore", archiveURL}, d.memberFlags(h), flags)
	if p := d.run(h, args...); p.code != 0 {
		if !strings.Contains(p.failure(), "starts later") && !d.archiveCorrupted {
			d.expectFault("backup restore", p)
		}
		return
	}
	if time.Since(d.s3FixedAt) < reactionTime { // production counts as stopped until its slow request ends
		d.sleep(reactionTime)
	}
	d.startTest(h)
	if d.random.IntN(2) == 0 {
		d.stop(h)
	}
}

// startTest runs a copy of production. While production runs and reaches the archive, a restore must not take the copy.
func (d *drill) startTest(h *host) {
	d.start(h)
	d.sleep(reactionTime)
	isTroubled := func(h *host) (is bool) {
		d.s3.with(func() { is = h.disturbed || !h.intact || d.s3.faults[h.ip] != "" })
		return is
	}
	if len(d.claimed) > 0 && !d.reconfigured && d.detectionDelay == 0 && !slices.ContainsFunc(d.members, isTroubled) {
		has, failure := d.restoreTest()
		if has == nil {
			d.fail(noExchange, "%s has displaced production's backup: %s", h, failure)
		}
		d.checkOneHistory("the restored archive", has, false)
	}
}

// cloneHost starts a disk snapshot of a running member on another host.
func (d *drill) cloneHost(h *host) {
	if !isRunning(h) || !h.intact || slices.ContainsFunc(d.members, func(h *host) bool { return h.disturbed }) {
		return // nobody could distinguish the clone from a member that has moved
	}
	var cannotObject bool
	d.s3.with(func() { cannotObject = d.s3.faults[h.ip] != "" })
	if cannotObject && len(d.members) == 1 {
		return // it counts as stopped, so the clone would continue its history: see docs/operate/backup.md
	}
	clone := d.testHost()
	d.logf("  clone the disk of %s to %s", h, clone)
	must(copyTree(d.copyOf(h.data()), clone.data()))
	if len(d.members) > 1 {
		clone.flags = []string{"--join", endpoints(d.members), "--auto-replace"}
		d.sleep(2 * reactionTime)
	}
	d.startTest(clone)
	if len(d.members) > 1 && d.random.IntN(2) == 0 {
		d.killAndRestart(h)
	}
}

func (d *drill) stopTests() bool {
	tests := filter(d.hosts, func(h *host) bool { return h.isTest && (isRunning(h) || !h.restartAt.IsZero()) })
	d.stop(tests...)
	return len(tests) > 0
}

func (d *drill) breakS3(h *host) {
	if !d.Backup {
		return
	}
	hosts, fault := d.members, pick(d, []s3Fault{slowDown, webPage, slowPuts, otherBucket})
	if fault == otherBucket && (len(hosts) == 1 || d.detectionDelay > 0) {
		return // if all members see it, it is just a new archive, not a fault
	} else if fault == otherBucket {
		hosts = pick(d, [][]*host{{h}, d.others(h)})
	} else if d.random.IntN(3) == 0 {
		hosts = []*host{h}
	}
	if fault == otherBucket || fault == slowPuts {
		d.detectionDelay = max(d.detectionDelay, time.Minute+reactionTime)
	}
	d.logf("  for %s, S3 %s", names(hosts), fault)
	d.s3.with(func() {
		for _, h := range hosts {
			d.s3.faults[h.ip] = fault
		}
	})
}

// throttleS3 asks a host to slow down for a moment, which a command has to wait for.
func (d *drill) throttleS3(h *host) {
	d.logf("  for %s, S3 %s for 3 seconds", h, slowDown)
	ip := h.ip
	d.s3.with(func() { d.s3.faults[ip] = slowDown })
	time.AfterFunc(3*time.Second, func() { d.s3.with(func() { delete(d.s3.faults, ip) }) })
}

func (d *drill) fixS3() (fixed bool) {
	for _, h := range d.members {
		var fault s3Fault
		d.s3.with(func() { fault = d.s3.faults[h.ip] })
		if fault == otherBucket && h.leads() { // to a leader that keeps running, its uploads are deleted
			d.detectionDelay = auditTime
		}
	}
	d.s3.with(func() {
		fixed = len(d.s3.faults) > 0
		clear(d.s3.faults)
	})
	if fixed {
		d.logf("  repair S3")
		d.s3FixedAt = time.Now()
	}
	return fixed
}

// loseObjects deletes or corrupts one object of the archive, or deletes all of one kind.
func (d *drill) loseObjects() {
	prefix := "prod/" + pick(d, []string{"full/", "data/", "data/", "log/", "log/", "owner/", ""})
	keys := d.s3.objects.Names(prefix)
	if len(keys) == 0 {
		return
	}
	d.corruptArchive(func() {
		switch key := pick(d, keys); d.random.IntN(3) {
		case 0:
			d.logf("  corrupt %s", key)
			d.s3.objects.Set(key, append([]byte{0}, d.s3.objects.Data(key)...))
		case 1:
			d.logf("  delete %s", key)
			d.s3.objects.Remove(key)
		default:
			d.logf("  delete all objects in %s", prefix)
			d.s3.objects.Remove(d.s3.objects.Names(prefix)...)
		}
	})
}

// retainAMonth starts the servers with a retention that could be read as a minute, and then without it.
func (d *drill) retainAMonth() {
	if !d.Backup || !d.isSound() {
		return
	}
	fullBackups := func() []string { return d.s3.objects.Names("prod/full/") }
	for range 3 {
		d.backUpNow()
		d.sleep(time.Second)
	}
	d.stop(d.members...)
	before := fullBackups()
	d.sleep(2 * time.Minute)
	for _, h := range d.members {
		p := d.spawn(h, slices.Concat([]string{"server"}, d.serverFlags(h), []string{"--backup-retention", "1M"})...)
		if !d.await(2*reactionTime, p.hasEnded) || p.code != cli.ExitInput {
			d.fail(nothingLost, "%s has not rejected a retention of 1M: %s", h, p)
		}
	}
	after := fullBackups()
	if gone := filter(before, func(key string) bool { return !slices.Contains(after, key) }); len(gone) > 0 {
		d.fail(nothingLost, "a retention of 1M has deleted %v", gone)
	}
	d.start(d.members...)
}

// freezeOldHistories is a bucket's lifecycle rule, which moves the logs of retired histories to cold storage.
func (d *drill) freezeOldHistories() {
	if !d.Backup {
		return
	}
	if len(d.histories()) < 2 {
		d.restoreArchiveTo(newest)
	}
	d.check()
	d.faulty = true
	d.logf("  move the logs of all histories but %s to cold storage", d.history)
	cold := map[string]bool{}
	d.destroy(func() {
		d.s3.with(func() {
			for _, key := range d.s3.objects.Names("") {
				cold[key] = strings.HasPrefix(key, "prod/log/") && historyOf(key) != d.history
			}
			d.s3.cold = cold
		})
	})
}

func (d *drill) corruptArchive(corrupt func()) {
	d.destroy(func() { d.s3.with(corrupt) })
	d.claimed, d.detectionDelay, d.archiveCorrupted, d.mayLowerRevision = nil, auditTime, true, true
}

func (d *drill) loseKey() {
	if d.recipient != "" {
		d.logf("  lose the archive's key, and make a new one")
		d.corruptArchive(func() { d.newKey(false) })
		d.rollingRestart()
	}
}
