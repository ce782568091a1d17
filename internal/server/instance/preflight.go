package instance

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

// preflight checks what the member needs before it changes a file, and returns the client listeners.
func (r *run) preflight(listen func() (listener.Set, error)) (listener.Set, error) {
	if err := cmp.Or(listener.CheckDescriptorLimit(listener.DescriptorLimit()), r.checkDisk()); err != nil {
		return listener.Set{}, err
	}
	listeners, err := listen()
	if err != nil {
		return listener.Set{}, err
	}
	if err := r.checkAuditLog(); err != nil {
		listeners.Close()
		return listener.Set{}, err
	}
	return listeners, nil
}

// checkPeerTLS rejects a TLS peer URL without PeerTLS: the traffic would be plaintext.
func checkPeerTLS(p Params) error {
	urls := slices.Clone(p.PeerURLs)
	for _, m := range p.Members {
		urls = append(urls, m.PeerURLs...)
	}
	i := slices.IndexFunc(urls, func(u string) bool {
		return strings.HasPrefix(u, "https:") || strings.HasPrefix(u, "unixs:")
	})
	if p.PeerTLS == nil && i >= 0 {
		return fmt.Errorf("server: peer URL %s requires TLS, but this member has no peer TLS: set --peer-cert-file, "+
			"--peer-key-file and --peer-trusted-ca-file, or use http://", urls[i])
	}
	return nil
}

// checkDisk fails if the disk is full. The member would stop at its first WAL write.
func (r *run) checkDisk() error {
	if disk := r.Disk.Tightest(0); disk.IsFull() {
		return fmt.Errorf("server: %w: the disk of %s has %d MiB free, and a start needs %d MiB",
			platform.ErrDiskFull, disk.Dir, disk.Free>>20, disk.FullBytes()>>20)
	}
	return nil
}

// checkAuditLog fails if the audit log is not writable, without modifying it. Opening it would truncate its last line
// and delete old files, even if startup then fails, or another process is still writing it.
func (r *run) checkAuditLog() error {
	if r.AuditLog == "" || r.AuditLog == "-" {
		return nil
	}
	if err := checkWritable(r.AuditLog); err != nil {
		// Without %w: a caller that inspects the cause would attribute it to the data directory.
		return fmt.Errorf("server: cannot open the audit log: %v", err)
	}
	return nil
}

// checkWritable fails if a file can be neither opened for writing nor created, along with its parent directories.
func checkWritable(name string) error {
	info, err := os.Stat(name)
	if err == nil {
		if !info.Mode().IsRegular() && !info.IsDir() {
			return nil // opening and closing a pipe would send EOF to its reader
		}
		f, err := osfile.OpenFile(name, os.O_RDWR)
		if err != nil {
			return err
		}
		return f.Close()
	}
	for errors.Is(err, fs.ErrNotExist) && name != filepath.Dir(name) {
		name = filepath.Dir(name)
		_, err = os.Stat(name)
	}
	if err != nil {
		return err
	}
	f, err := os.CreateTemp(name, ".probe")
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), osfile.Remove(f.Name()))
}
