package archiveurl

import (
	"context"
	"fmt"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/node"
)

// None is the URL that ends backups, and the recipients that end encryption.
const None = "none"

// IsNone reports whether the value of --backup-url or --backup-recipients turns its feature off.
func IsNone(value string) bool { return strings.EqualFold(strings.TrimSpace(value), None) }

// Opener implements backuppolicy.Archives. It is not safe for concurrent use.
type Opener struct {
	Options Options // Open replaces the recipients
	Err     error   // if set, Open fails with it

	dirs map[string]*objstore.Dir // each bounds the calls that hang on its mount
}

// Open implements backuppolicy.Archives.
func (o *Opener) Open(url, recipients string, mayCreate bool) (*node.Archive, error) {
	options := o.Options
	options.MustExist = !mayCreate
	options.Recipients = strings.FieldsFunc(recipients, func(r rune) bool { return r == ',' })
	a, err := (*node.Archive)(nil), o.Err
	if err == nil {
		a, err = Open(url, options)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot open the cluster's archive: %w", err)
	}
	return a, nil
}

// IsMissing implements backuppolicy.Archives.
func (o *Opener) IsMissing(ctx context.Context, url string) bool {
	root, err := Dir(url)
	if err != nil || root == "" {
		return false
	}
	if o.dirs[root] == nil {
		if o.dirs == nil {
			o.dirs = map[string]*objstore.Dir{}
		}
		o.dirs[root] = objstore.NewDir(root)
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return !o.dirs[root].Exists(ctx)
}

// IsSameBucket implements backuppolicy.Archives.
func (*Opener) IsSameBucket(a, b string) bool { return Bucket(a) != "" && Bucket(a) == Bucket(b) }

// Bucket returns the bucket and the prefix of a URL without its options, or "" for a directory.
func Bucket(text string) string {
	u, err := url.Parse(strings.TrimSpace(text))
	if err != nil || u.Scheme != "s3" {
		return ""
	}
	return "s3://" + u.Host + path.Clean("/"+u.Path)
}
