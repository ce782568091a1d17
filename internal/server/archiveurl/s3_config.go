package archiveurl

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/internal/encoding/textfile"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// s3Location is a parsed s3:// URL.
type s3Location struct {
	bucket                     string
	prefix                     string // empty, or ends in a slash
	endpoint, region, caBundle string
	lookup                     minio.BucketLookupType
	iam                        bool
}

func parseS3(u *url.URL) (s3Location, error) {
	l := s3Location{bucket: u.Host, prefix: strings.TrimLeft(path.Clean("/"+u.Path)+"/", "/")}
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
	return l, nil
}

func (l *s3Location) set(name, value string) error {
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
		on, err := strconv.ParseBool(value)
		if err != nil {
			return errors.New("use true or false")
		}
		if l.lookup = minio.BucketLookupDNS; on {
			l.lookup = minio.BucketLookupPath
		}
	case "credentials":
		if l.iam = value == "iam"; !l.iam && value != "static" {
			return errors.New("use static or iam")
		}
	default:
		return errors.New("unknown option; use endpoint, region, ca-bundle, path-style or credentials")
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

func openS3(l s3Location, o Options) (*s3Store, error) {
	endpoint, err := parseEndpoint(cmp.Or(l.endpoint, os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"),
		"s3.amazonaws.com"))
	if err != nil {
		return nil, fmt.Errorf("AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL: %w", err)
	}
	transport, err := minio.DefaultTransport(true)
	if err != nil {
		return nil, err
	}
	transport.DialContext = dialer(o.Dial, transport.DialContext)
	if file := cmp.Or(l.caBundle, os.Getenv("AWS_CA_BUNDLE")); file != "" {
		if transport.TLSClientConfig.RootCAs, err = readCABundle(file); err != nil {
			return nil, err
		}
	}
	creds, err := newCredentials(l.iam)
	if err != nil {
		return nil, err
	}
	client, err := minio.NewCore(endpoint.Host, &minio.Options{
		Creds: creds, Secure: endpoint.Scheme == "https", BucketLookup: l.lookup,
		Transport:  validating{transport, l.bucket},
		Region:     cmp.Or(l.region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")),
		MaxRetries: 1, // one attempt: package archive retries, with backoff
	})
	if err != nil {
		return nil, fmt.Errorf("invalid S3 endpoint: %w", err)
	}
	return &s3Store{client, transport, l.bucket, l.prefix, o.Failed}, nil
}

// dialer prefers a simulated network: that of a server, or that of a command's request.
func dialer(simulated, direct endpoint.DialFunc) endpoint.DialFunc {
	if simulated != nil {
		return simulated
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		return endpoint.DialerOr(ctx, direct)(ctx, network, address)
	}
}

func readCABundle(file string) (*x509.CertPool, error) {
	pem, err := textfile.Read(file)
	if err != nil {
		return nil, fmt.Errorf("read the CA bundle for S3: %v", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("the CA bundle %s has no certificate: use a PEM file", file)
	}
	return pool, nil
}
