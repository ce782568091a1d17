package archiveurl

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"github.com/balsa-raft/balsa/internal/encoding/textfile"
)

const credentialsAdvice = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_SHARED_CREDENTIALS_FILE; for an " +
	"instance role or a web identity, add ?credentials=iam to the URL"

// credentialsTTL is how soon a rotated credentials file takes effect.
const credentialsTTL = time.Minute

// credentialsCache holds no lock during a refresh. minio-go's does, so one stalled refresh would block its own retries.
type credentialsCache struct {
	iam     bool
	current atomic.Pointer[retrievedCredentials]
}

type retrievedCredentials struct {
	value    credentials.Value
	provider credentials.Provider // knows when the value expires
}

func newCredentials(iam bool) (c *credentialsCache, err error) {
	c = &credentialsCache{iam: iam}
	if !iam {
		_, err = c.get(context.Background(), nil)
	}
	return c, err
}

func (c *credentialsCache) get(ctx context.Context, client *http.Client) (credentials.Value, error) {
	if current := c.current.Load(); current != nil && !current.provider.IsExpired() {
		return current.value, nil
	}
	expiry := credentials.Expiry{CurrentTime: time.Now} // or concurrent calls of IsExpired would set the field
	var provider credentials.Provider = &staticProvider{expiry}
	if c.iam {
		provider = &credentials.IAM{Expiry: expiry}
	}
	value, err := provider.RetrieveWithCredContext(&credentials.CredContext{Context: ctx, Client: client})
	if err == nil {
		c.current.Store(&retrievedCredentials{value, provider})
	}
	return value, err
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
			return v, fmt.Errorf("found no S3 credentials (%v): %s", err, credentialsAdvice)
		}
	}
	if v.AccessKeyID == "" || v.SecretAccessKey == "" {
		return v, fmt.Errorf("the S3 credentials lack the access key ID or the secret key: %s", credentialsAdvice)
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
	text, err := textfile.Read(name)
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
