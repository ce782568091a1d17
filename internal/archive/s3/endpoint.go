package s3

import (
	"cmp"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// s3Endpoint chooses the host and the URL of each request.
type s3Endpoint struct {
	url       url.URL
	bucket    string
	pathStyle bool
	// AWS has an IPv4 name and a dual-stack name in each region. Private DNS and allow lists often have only one of
	// them, and an IPv6-only host needs the second.
	dualStack, mayFallBack bool
	preferred              atomic.Pointer[string] // the host that worked when the other one did not
}

const globalHost = "s3.amazonaws.com"

// newEndpoint takes an empty address for AWS.
func newEndpoint(address string, l Location) (*s3Endpoint, error) {
	u, err := parseEndpoint(cmp.Or(address, globalHost))
	if err != nil {
		return nil, err
	}
	// Proxies remove a default port from the Host header, which would invalidate the signature.
	u.Host = strings.TrimSuffix(u.Host, map[string]string{"http": ":80", "https": ":443"}[u.Scheme])
	return &s3Endpoint{
		url: *u, bucket: l.bucket, pathStyle: l.pathStyle.or(!s3utils.IsVirtualHostSupported(*u, l.bucket)),
		dualStack:   l.dualStack.or(address == "" || strings.Contains(u.Host, ".dualstack.")),
		mayFallBack: l.dualStack == unset,
	}, nil
}

// awsRegion keeps a region that a response has named from changing the rest of a host name.
var awsRegion = regexp.MustCompile(`^[a-z]+(-[a-z]+)+-[0-9]+$`)

// hosts returns the host for a region, which may be unknown, and perhaps another to try if it is unreachable.
func (e *s3Endpoint) hosts(region string) (host, fallback string) {
	if !s3utils.IsAmazonEndpoint(e.url) || s3utils.IsAmazonFIPSEndpoint(e.url) ||
		s3utils.IsAmazonPrivateLinkEndpoint(e.url) {
		return e.url.Host, ""
	}
	domain := ".amazonaws.com"
	switch {
	case region != "" && !awsRegion.MatchString(region):
		return e.url.Host, ""
	case strings.HasPrefix(region, "us-iso-"):
		return "s3." + region + ".c2s.ic.gov", ""
	case strings.HasPrefix(region, "us-isob-"):
		return "s3." + region + ".sc2s.sgov.gov", ""
	case strings.HasPrefix(region, "cn-"):
		domain += ".cn"
	}
	host, fallback = "s3."+region+domain, "s3.dualstack."+cmp.Or(region, defaultRegion)+domain
	dualStack := e.dualStack
	if region == "" {
		host, dualStack = e.url.Host, e.dualStack && !e.mayFallBack
	}
	if dualStack {
		host, fallback = fallback, host
	}
	if !e.mayFallBack {
		return host, ""
	}
	if preferred := e.preferred.Load(); preferred != nil && *preferred == fallback {
		return fallback, host
	}
	return host, fallback
}

func (e *s3Endpoint) prefer(host string) { e.preferred.Store(&host) }

func (e *s3Endpoint) requestURL(host, key string, query url.Values) string {
	bucket := e.bucket + "." + host
	if e.pathStyle {
		bucket = host + "/" + e.bucket
	}
	text := e.url.Scheme + "://" + bucket + "/" + s3utils.EncodePath(key)
	if len(query) > 0 {
		text += "?" + s3utils.QueryEncode(query)
	}
	return text
}
