package s3

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/textfile"
)

// CredentialsAdvice says where credentials belong.
const CredentialsAdvice = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_SHARED_CREDENTIALS_FILE; for an " +
	"instance role or a web identity, add ?credentials=iam to the URL"

// credentialsTTL is how soon a rotated credentials file takes effect.
const credentialsTTL = time.Minute

// refreshPause is the time between two attempts to refresh credentials that are still valid.
const refreshPause = 30 * time.Second

// credentialsCache holds no lock during a refresh. minio-go's does, so one stalled refresh would block its own retries.
type credentialsCache struct {
	iam     *iamSource // nil for static credentials
	current atomic.Pointer[retrievedCredentials]
}

type retrievedCredentials struct {
	value    credentials.Value
	provider credentials.Provider // knows when a refresh is due
	triedAt  time.Time            // the start of the last refresh
}

// isValid is false for static credentials, which have no expiration.
func (r *retrievedCredentials) isValid() bool {
	return r != nil && time.Now().Before(r.value.Expiration)
}

func newCredentials(iam *iamSource) (c *credentialsCache, err error) {
	c = &credentialsCache{iam: iam}
	if iam == nil {
		_, err = c.get(context.Background())
	}
	return c, err
}

func (c *credentialsCache) get(ctx context.Context) (credentials.Value, error) {
	current := c.current.Load()
	if current != nil && !current.provider.IsExpired() {
		return current.value, nil
	}
	if current.isValid() {
		if time.Since(current.triedAt) < refreshPause {
			return current.value, nil
		}
		// Before the refresh, so that a request that is repeated because it has stalled here gets the old value.
		c.current.CompareAndSwap(current, &retrievedCredentials{current.value, current.provider, time.Now()})
	}
	next, err := c.retrieve(ctx)
	switch {
	case err == nil:
		c.current.Store(next)
		return next.value, nil
	case current.isValid():
		return current.value, nil
	}
	return credentials.Value{}, err
}

func (c *credentialsCache) retrieve(ctx context.Context) (*retrievedCredentials, error) {
	if c.iam != nil {
		return c.iam.retrieve(ctx)
	}
	provider := &staticProvider{newExpiry()}
	value, err := provider.Retrieve()
	return &retrievedCredentials{value: value, provider: provider}, err
}

func (c *credentialsCache) expire() { c.current.Store(nil) }

// staticProvider reads the environment, or else the shared credentials file. minio-go's provider for that file would
// also call SSO services and run programs, and its errors quote lines of the file.
type staticProvider struct{ credentials.Expiry }

func (p *staticProvider) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return p.Retrieve()
}

func (p *staticProvider) Retrieve() (v credentials.Value, err error) {
	if v = credentialsFrom(os.Getenv); v.AccessKeyID == "" && v.SecretAccessKey == "" {
		if v, err = readSharedCredentials(); err != nil {
			// Without %w: fs.ErrNotExist would be mistaken for a missing object.
			return v, fmt.Errorf("found no S3 credentials (%v): %s", err, CredentialsAdvice)
		}
	}
	if v.AccessKeyID == "" || v.SecretAccessKey == "" {
		return v, fmt.Errorf("the S3 credentials lack the access key ID or the secret key: %s", CredentialsAdvice)
	}
	p.SetExpiration(time.Now().Add(credentialsTTL), 0)
	return v, nil
}

// credentialsFrom trims the values, because a secret that was created from a file often ends in a newline.
func credentialsFrom(get func(string) string) credentials.Value {
	return credentials.Value{
		AccessKeyID:     strings.TrimSpace(get("AWS_ACCESS_KEY_ID")),
		SecretAccessKey: strings.TrimSpace(get("AWS_SECRET_ACCESS_KEY")),
		SessionToken:    strings.TrimSpace(get("AWS_SESSION_TOKEN")),
		SignerType:      credentials.SignatureV4,
	}
}

func readSharedCredentials() (v credentials.Value, err error) {
	name := os.Getenv("AWS_SHARED_CREDENTIALS_FILE")
	if name == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return v, err
		}
		name = filepath.Join(home, ".aws", "credentials")
	}
	text, err := textfile.Read(name, bounded.KeyBytesMax)
	if err != nil {
		return v, err
	}
	file, err := ini.LoadSources(ini.LoadOptions{InsensitiveKeys: true, SpaceBeforeInlineComment: true}, text)
	if err != nil {
		return v, fmt.Errorf("%s is not a valid INI file", name)
	}
	profile := cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	section, err := file.GetSection(profile)
	if err != nil {
		return v, fmt.Errorf("%s has no profile [%s]", name, profile)
	}
	return credentialsFrom(func(key string) string { return section.Key(key).Value() }), nil
}
