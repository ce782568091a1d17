package s3

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/textfile"
)

// iamSource gets the credentials of a web identity, a container role or an instance role.
type iamSource struct {
	client *http.Client
	region string // the bucket's; AWS_REGION overrides it for STS
}

// newIAMSource takes the client of the store.
func newIAMSource(client *http.Client, region, caBundle string) (*iamSource, error) {
	if caBundle == "" {
		return &iamSource{client, region}, nil
	}
	roots, err := stsRoots(caBundle)
	if err != nil {
		return nil, err
	}
	transport := client.Transport.(*http.Transport).Clone()
	transport.TLSClientConfig.RootCAs = roots
	transport.DisableKeepAlives = true // nothing would close its idle connections
	own := *client
	own.Transport = transport
	return &iamSource{&own, region}, nil
}

// stsRoots adds the option ca-bundle to the usual CAs. That option is for the store, whose CA may not be that of STS.
func stsRoots(caBundle string) (*x509.CertPool, error) {
	pem, err := textfile.Read(caBundle, bounded.CertificateBytesMax)
	if err != nil {
		return nil, err
	}
	var roots *x509.CertPool
	if file := os.Getenv("AWS_CA_BUNDLE"); file != "" {
		roots, err = readCABundle(file)
	} else {
		roots, err = x509.SystemCertPool()
	}
	if err != nil { // the option alone may be enough
		roots = x509.NewCertPool()
	}
	roots.AppendCertsFromPEM(pem)
	return roots, nil
}

func (s *iamSource) retrieve(ctx context.Context) (*retrievedCredentials, error) {
	if err := checkTokenFiles(); err != nil {
		return nil, err
	}
	if os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") == "" { // minio-go would take an endpoint for the metadata service
		return s.retrieveFrom(ctx, "", "")
	}
	endpoint := os.Getenv("AWS_ENDPOINT_URL_STS")
	retrieved, err := s.retrieveFrom(ctx, endpoint, s.region)
	usesBucketsRegion := endpoint == "" && s.region != "" && os.Getenv("AWS_REGION") == ""
	if err != nil && usesBucketsRegion { // an allow list may have only the global endpoint
		if global, errGlobal := s.retrieveFrom(ctx, "", ""); errGlobal == nil {
			return global, nil
		}
	}
	return retrieved, err
}

// checkTokenFiles rejects a file that is too large, because minio-go reads it without a limit. It skips a pipe, which
// cannot be read twice.
func checkTokenFiles() error {
	for _, variable := range []string{"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"} {
		path := os.Getenv(variable)
		if info, err := os.Stat(path); err != nil || info.Mode()&os.ModeNamedPipe != 0 {
			continue
		}
		if _, err := bounded.ReadFile(path, bounded.KeyBytesMax); errors.Is(err, bounded.ErrTooLarge) {
			return fmt.Errorf("%s: %w", variable, err)
		}
	}
	return nil
}

func (s *iamSource) retrieveFrom(ctx context.Context, endpoint, region string) (*retrievedCredentials, error) {
	provider := &credentials.IAM{Expiry: newExpiry(), Endpoint: endpoint, Region: region}
	value, err := provider.RetrieveWithCredContext(&credentials.CredContext{Context: ctx, Client: s.client})
	return &retrievedCredentials{value: value, provider: provider}, err
}

// newExpiry sets the clock, or concurrent calls of IsExpired would.
func newExpiry() credentials.Expiry { return credentials.Expiry{CurrentTime: time.Now} }
