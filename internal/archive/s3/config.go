package s3

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/textfile"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// Location is a parsed s3:// URL.
type Location struct {
	bucket                     string
	prefix                     string // empty, or ends in a slash
	endpoint, region, caBundle string
	sse, kmsKeyID              string
	pathStyle, dualStack       optionalBool
	iam                        bool
}

// The values of the option sse.
const sseS3, sseKMS = "AES256", "aws:kms"

type optionalBool int

const (
	unset optionalBool = iota
	setFalse
	setTrue
)

func (b *optionalBool) parse(text string) error {
	on, err := strconv.ParseBool(text)
	if err != nil {
		return errors.New("use true or false")
	}
	if *b = setFalse; on {
		*b = setTrue
	}
	return nil
}

func (b optionalBool) or(fallback bool) bool { return b == setTrue || b == unset && fallback }

// Parse validates an s3:// URL. Its errors contain no secrets.
func Parse(u *url.URL) (Location, error) {
	l := Location{bucket: u.Host, prefix: strings.TrimLeft(path.Clean("/"+u.Path)+"/", "/")}
	if s3utils.CheckValidBucketName(l.bucket) != nil || strings.Contains(l.bucket, ":") {
		return l, errors.New("the archive URL has no valid bucket name: use s3://bucket/prefix, with ?endpoint=URL " +
			"for a provider other than AWS")
	}
	options, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return l, errors.New("the options of the archive URL are malformed: use ?name=value&name=value")
	}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if err := l.set(name, options.Get(name)); err != nil {
			return l, fmt.Errorf("option %q of the archive URL: %w", name, err)
		}
	}
	if l.kmsKeyID != "" && l.sse != sseKMS {
		return l, errors.New(`option "sse-kms-key-id" of the archive URL needs SSE-KMS: add sse=` + sseKMS)
	}
	return l, nil
}

func (l *Location) set(name, value string) error {
	switch name {
	case "endpoint":
		l.endpoint = value
		_, err := parseEndpoint(value)
		return err
	case "region":
		l.region = value
	case "ca-bundle":
		l.caBundle = value
	case "path-style":
		return l.pathStyle.parse(value)
	case "dualstack":
		return l.dualStack.parse(value)
	case "sse":
		if l.sse = value; value != sseS3 && value != sseKMS {
			return errors.New("use " + sseS3 + " or " + sseKMS)
		}
	case "sse-kms-key-id":
		if l.kmsKeyID = value; value == "" { // an unset variable must not select the default key
			return errors.New("use the ID, ARN or alias of a key")
		}
	case "credentials":
		if l.iam = value == "iam"; !l.iam && value != "static" {
			return errors.New("use static or iam")
		}
	default:
		return errors.New("unknown option; use endpoint, region, ca-bundle, path-style, dualstack, credentials, " +
			"sse or sse-kms-key-id")
	}
	return nil
}

func parseEndpoint(text string) (*url.URL, error) {
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil ||
		strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		return nil, errors.New("invalid S3 endpoint; use https://HOST[:PORT], without a path or credentials")
	}
	return u, nil
}

// Options are optional.
type Options struct {
	// Failed sees the error of each request that may be retried.
	Failed func(error)
	// Dial replaces the operating system's network.
	Dial endpoint.DialFunc
}

// Open reads the credentials and the environment, but does not access the bucket.
func Open(l Location, o Options) (*Store, error) {
	endpoint, err := newEndpoint(cmp.Or(l.endpoint, os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL")), l)
	if err != nil {
		return nil, fmt.Errorf("AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL: %w", err)
	}
	inHost := s3utils.GetRegionFromURL(endpoint.url)
	client := &s3Client{endpoint: endpoint, region: &s3Region{
		configured: cmp.Or(l.region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), inHost),
		isFixed:    l.region != "" || inHost != "",
	}}
	if client.http, err = newHTTPClient(l, o); err != nil {
		return nil, err
	}
	var iam *iamSource
	if l.iam {
		iam, err = newIAMSource(client.http, client.region.configured, l.caBundle)
		if err != nil {
			return nil, err
		}
	}
	if client.credentials, err = newCredentials(iam); err != nil {
		return nil, err
	}
	s := &Store{client: client, prefix: l.prefix, failed: o.Failed}
	switch l.sse {
	case sseS3:
		s.encryption = encrypt.NewSSE()
	case sseKMS:
		s.encryption, err = encrypt.NewSSEKMS(l.kmsKeyID, nil)
	}
	return s, err
}

func newHTTPClient(l Location, o Options) (*http.Client, error) {
	transport, err := minio.DefaultTransport(true)
	if err != nil {
		return nil, err
	}
	transport.DialContext = endpoint.Guard(transport.DialContext)
	if o.Dial != nil {
		transport.DialContext = o.Dial
	}
	transport.ResponseHeaderTimeout = 0 // it would run while an upload is still in the socket's buffer
	// With HTTP/2, the retry of a stalled request would use the same connection.
	transport.Protocols = new(http.Protocols)
	transport.Protocols.SetHTTP1(true)
	if file := cmp.Or(l.caBundle, os.Getenv("AWS_CA_BUNDLE")); file != "" {
		if transport.TLSClientConfig.RootCAs, err = readCABundle(file); err != nil {
			return nil, err
		}
	}
	jar, err := cookiejar.New(nil) // for a load balancer's sticky sessions
	return &http.Client{Transport: transport, Jar: jar, CheckRedirect: func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse // a redirect would send the data and the session token to any host
	}}, err
}

func readCABundle(file string) (*x509.CertPool, error) {
	pem, err := textfile.Read(file, bounded.CertificateBytesMax)
	if err != nil {
		return nil, fmt.Errorf("read the CA bundle for S3: %v", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("the CA bundle %s has no certificate: use a PEM file", file)
	}
	return pool, nil
}
