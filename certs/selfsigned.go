package certs

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"time"

	"github.com/balsa-raft/balsa/internal/base/osfile"
)

// The files in Config.SelfSignedDir. The names are etcd's.
const (
	selfSignedCert = "cert.pem"
	selfSignedKey  = "key.pem"
)

// renew loads the saved certificate for Config.SelfSigned, if one is needed. It generates a new one if there is none,
// or if only a tenth of its validity is left.
func (f *Files) renew(now time.Time) (isNew bool, err error) {
	r, dir := f.config.SelfSigned, f.config.SelfSignedDir
	if r == nil || f.pair != nil || isFresh(f.selfSigned, r.Valid, now) {
		return false, nil
	}
	if saved := readSelfSigned(dir); isFresh(saved, r.Valid, now) {
		f.selfSigned = saved
		return true, nil
	}
	files, err := selfSigned(*r, now)
	if err != nil {
		return false, err
	}
	pair, err := parsePair([][]byte{files.Cert, files.Key})
	if err != nil {
		return false, err
	}
	f.selfSigned = pair
	// Not an error: a full disk must not take TLS down.
	if err := saveSelfSigned(dir, files); err != nil {
		f.config.Logger.Warn("failed to save the self-signed certificate; the next start generates another one",
			"dir", dir, "error", err)
	}
	return true, nil
}

// isFresh reports whether more than a tenth of a certificate's validity is left. A saved one may have been made with a
// shorter validity than valid.
func isFresh(pair *tls.Certificate, valid time.Duration, now time.Time) bool {
	return pair != nil && pair.Leaf.NotAfter.Sub(now) > min(valid, pair.Leaf.NotAfter.Sub(pair.Leaf.NotBefore))/10
}

// readSelfSigned returns nil unless dir has a valid pair. After a crash in saveSelfSigned it may have none.
func readSelfSigned(dir string) *tls.Certificate {
	if dir == "" {
		return nil
	}
	saved := newPart("certificate", parsePair, filepath.Join(dir, selfSignedCert), filepath.Join(dir, selfSignedKey))
	if saved.load() != nil {
		return nil
	}
	return saved.get()
}

func saveSelfSigned(dir string, files PEM) error {
	if dir == "" {
		return nil
	}
	if err := replaceFile(filepath.Join(dir, selfSignedKey), files.Key, 0o600); err != nil {
		return err
	}
	return replaceFile(filepath.Join(dir, selfSignedCert), files.Cert, 0o644)
}

// replaceFile replaces a file atomically by rename, so that a client never reads a partial file.
func replaceFile(name string, content []byte, mode os.FileMode) error {
	if err := os.WriteFile(name+".new", content, mode); err != nil {
		return err
	}
	return osfile.Rename(name+".new", name)
}
