package platform

import (
	"context"
	"net"

	"github.com/balsa-raft/balsa/internal/base/abspath"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
	"github.com/balsa-raft/balsa/vfs"
)

// An Env lets a test run whole servers on a simulated network and file system, such as memnet and memfs, and so inside
// a testing/synctest bubble. A server gets its Env as one of its settings.Deps.
//
// The caller opens the store, so Deps.OpenStore must pass the same FS to internal/store/disk. The audit log and key
// files are not part of the data directory, and are always the operating system's. Package starter and the commands use
// only the network: for their files, see package simdisk.

// Env is the network and the file system of one server. A nil field selects the operating system's.
type Env struct {
	// Network carries client and peer traffic.
	Network transport.Network
	// FS contains the data directory. A vfs.FS reports no free space, modification times or fsync latency, so a server
	// on it has none of them.
	FS vfs.FS
	// LogBytes, unless zero, is the log between two snapshots, and its tail. By default a compaction takes 24 MiB.
	LogBytes int64
}

// Dial connects over e's network.
func (e Env) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if e.Network == nil {
		return endpoint.Dial(ctx, network, address)
	}
	return e.Network.DialContext(ctx, network, address)
}

// SimulatedDial returns nil on the operating system's network, for a caller that has its own dialer for that.
func (e Env) SimulatedDial() endpoint.DialFunc {
	if e.Network == nil {
		return nil
	}
	return e.Network.DialContext
}

// Listen is transport.ListenAt on e's network.
func (e Env) Listen(network, address string) (net.Listener, error) {
	if e.Network == nil {
		return endpoint.FreeOnClose(transport.ListenAt(network, address))
	}
	return e.Network.Listen(context.Background(), network, address)
}

// Files returns e's file system.
func (e Env) Files() vfs.FS {
	if e.FS == nil {
		return vfs.OS()
	}
	return e.FS
}

// DataFiles is Files for the WAL and the snapshots, given the setting UnsafeNoFsync.
func (e Env) DataFiles(noFsync bool) vfs.FS {
	if noFsync && e.FS == nil {
		return nosyncfs.OS()
	}
	return e.Files()
}

// Absolute returns a path in Files that a later os.Chdir does not affect.
func (e Env) Absolute(name string) string {
	if e.FS != nil { // it has no working directory
		return name
	}
	return abspath.Of(name)
}

// MonitorDisk returns the monitor of a data directory's free space.
func (e Env) MonitorDisk(dir string) *Disk {
	if e.FS != nil {
		return NoDisk()
	}
	memberDir, _ := datadir.Find(vfs.OS(), dir) // the start reports an error, and a wait still measures dir
	return NewDisk(memberDir)
}
