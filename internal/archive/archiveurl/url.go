// Package archiveurl opens the backup archive that a URL names: a directory, or a prefix in an S3 bucket. It adds what
// the library cannot link: the S3 client (package s3), zstd compression (zstd.go) and age encryption (age.go).
package archiveurl

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/archive/s3"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
)

// Options has the keys of an encrypted archive.
type Options struct {
	// Recipients are age public keys, or files that list them. If there are any, new objects are encrypted.
	Recipients []string
	// IdentityFile is a file of age private keys, for reading encrypted objects.
	IdentityFile string
	// Failed, if set, sees the error of each S3 request that may be retried.
	Failed func(error)
	// Dial, unless it is nil, replaces the operating system's network.
	Dial endpoint.DialFunc
	// MustExist makes uploads fail if they would create the archive's directory.
	MustExist bool
	// History and Listed are as in archive.Settings.
	History string
	Listed  []string
}

// Open returns the archive at file:///path, a plain path, or s3://bucket/prefix?option=value. It reads keys and
// credentials, but does not access the archive. Its errors contain no secrets.
func Open(url string, o Options) (*node.Archive, error) {
	l, err := parse(url)
	if err != nil {
		return nil, err
	}
	objects, err := l.open(o)
	if err != nil {
		return nil, err
	}
	encrypt, keys, err := encrypter(o.Recipients)
	if err != nil {
		return nil, err
	}
	decrypt, err := decrypter(o.IdentityFile)
	if err != nil {
		return nil, err
	}
	opened := &node.Archive{Store: objstore.Export(objects), Encrypt: encrypt, Decrypt: decrypt}
	opened.Settings = archive.Settings{
		URL: cmp.Or(l.dir, strings.TrimSpace(url)), KeyID: keyID(keys), Recipients: strings.Join(keys, ","),
		History: o.History, Listed: o.Listed, Zstd: newZstdCodec(),
	}
	return opened, nil
}

// Dir validates a URL, and returns the absolute path of its directory, or "" if it names a bucket.
func Dir(url string) (string, error) {
	l, err := parse(url)
	return l.dir, err
}

// IsRelative reports whether a valid URL is a relative path.
func IsRelative(url string) bool {
	url = strings.TrimSpace(url)
	return !hasScheme.MatchString(url) && !filepath.IsAbs(url)
}

// Redact returns a URL for display. A valid one has no secrets, but an invalid one may.
func Redact(url string) string {
	if _, err := parse(url); err != nil && url != "" {
		return "(invalid)"
	}
	return url
}

// location is a parsed URL. One of its fields is set.
type location struct {
	dir string
	s3  s3.Location
}

func (l location) open(o Options) (objstore.Store, error) {
	if l.dir != "" {
		dir := openDir(l.dir)
		dir.mustExist = o.MustExist
		return dir, nil
	}
	return s3.Open(l.s3, s3.Options{Failed: o.Failed, Dial: o.Dial})
}

const forms = "use file:///path or s3://bucket/prefix"

// hasScheme also matches s3:/bucket and s3:bucket, which would otherwise become local directories.
var hasScheme = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9+.-]*:/|(?i:s3|file):)`)

func parse(text string) (l location, err error) {
	if text = strings.TrimSpace(text); text == "" {
		return l, errors.New("the archive URL is empty: " + forms)
	}
	if filepath.IsAbs(text) || !hasScheme.MatchString(text) { // on Windows, C:/ is not a scheme
		l.dir, err = filepath.Abs(text)
		return l, err
	}
	if drive, found := strings.CutPrefix(text, "file://"); found && filepath.VolumeName(drive) != "" {
		return location{dir: filepath.Clean(drive)}, nil // file://C:\backups is no URL, but has only one meaning
	}
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Opaque != "" || u.Fragment != "": // err quotes the URL
		return l, errors.New("the archive URL is malformed: " + forms + ", without credentials")
	case u.User != nil:
		return l, errors.New("the archive URL contains credentials: " + s3.CredentialsAdvice)
	case u.Scheme == "s3":
		l.s3, err = s3.Parse(u)
		return l, err
	case u.Scheme != "file":
		return l, fmt.Errorf("the archive URL has the unsupported scheme %s: %s, with ?endpoint=URL for a provider "+
			"other than AWS", u.Scheme, forms)
	case u.Host != "" && u.Host != "localhost" || u.Path == "" || u.RawQuery != "":
		return l, errors.New("a file URL needs an absolute path and takes no options: use file:///path")
	}
	return location{dir: filepath.Clean(fspath.FromURL(u.Path))}, nil
}
