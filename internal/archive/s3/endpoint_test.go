package s3

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

func signedRegion(r *http.Request) string {
	return strings.Split(r.Header.Get("Authorization"), "/")[2]
}

func locatedIn(region string) http.HandlerFunc {
	return respond(200, "<LocationConstraint>"+region+"</LocationConstraint>")
}

const (
	ipv4Host      = "s3.eu-west-1.amazonaws.com"
	dualStackHost = "s3.dualstack.eu-west-1.amazonaws.com"
	vpcHost       = "bucket.vpce-1.s3.eu-west-1.vpce.amazonaws.com"
)

func TestRequestURLs(t *testing.T) {
	setCredentialsFile(t, credentialsFile)
	for _, c := range [][2]string{
		{"region=eu-west-1", "bucket." + dualStackHost},
		{"region=eu-west-1&dualstack=false", "bucket." + ipv4Host},
		{"region=cn-north-1", "bucket.s3.dualstack.cn-north-1.amazonaws.com.cn"},
		{"endpoint=" + ipv4Host, "bucket." + ipv4Host},
		{"endpoint=" + ipv4Host + "&dualstack=true&path-style=true", dualStackHost + "/bucket"},
		{"endpoint=" + dualStackHost, "bucket." + dualStackHost},
		{"endpoint=" + vpcHost, "bucket." + vpcHost},
		{"endpoint=s3-fips.us-east-2.amazonaws.com", "bucket.s3-fips.us-east-2.amazonaws.com"},
		{"endpoint=storage.googleapis.com&region=auto", "bucket.storage.googleapis.com"},
		{"endpoint=a.r2.cloudflarestorage.com:443&region=auto", "a.r2.cloudflarestorage.com/bucket"},
		{"endpoint=http://[::1]:80&region=r", "[::1]/bucket"},
	} {
		withMock(t, "s3://bucket/p?"+c[0], script{respond(200, object)}, func(t *testing.T, m *mock) {
			succeedsWithin(t, 0, get, m)
			got := m.seen(func(r *http.Request) string { return r.Host + r.RequestURI })
			if !slices.Equal(got, []string{c[1] + "/p/a"}) {
				t.Errorf("%s: %q", c[0], got)
			}
		})
	}
}

func TestUnreachableHost(t *testing.T) {
	setCredentialsFile(t, credentialsFile)
	ok := respond(200, object)
	for _, c := range []struct {
		options, reachable string
		script             script
		works              bool
	}{
		{"endpoint=" + ipv4Host, "dualstack", script{ok}, true}, // an IPv6-only host
		{"", "dualstack", script{locatedIn("eu-west-1"), ok}, true},
		{"region=eu-west-1", ipv4Host, script{ok}, true}, // private DNS
		{"dualstack=false&endpoint=" + ipv4Host, "dualstack", script{ok}, false},
		{"endpoint=" + vpcHost, "dualstack", script{ok}, false},
		{"endpoint=" + ipv4Host, "dualstack", script{reject(403, "AccessDenied")}, false},
	} {
		withMock(t, "s3://bucket/p?"+c.options, c.script, func(t *testing.T, m *mock) {
			m.dial = func(_ context.Context, address string) (net.Conn, error) {
				if strings.Contains(address, c.reachable) {
					return nil, nil
				}
				time.Sleep(time.Second)
				return nil, syscall.ENETUNREACH
			}
			if err := get(t.Context(), m.direct); (err == nil) != c.works || errors.Is(err, fs.ErrPermission) {
				t.Errorf("%s: %v", c.options, err)
			} else if c.works {
				succeedsWithin(t, 0, get, m)
			}
		})
	}
}

func TestRegion(t *testing.T) {
	setCredentialsFile(t, credentialsFile)
	const hint, us = "X-Amz-Bucket-Region: r", defaultRegion
	malformed := respond(400, "<Error><Code>AuthorizationHeaderMalformed</Code><Region>r</Region></Error>")
	for name, c := range map[string]struct {
		variable string
		script   script
		want     []string // for two downloads
	}{
		"queried":           {"", script{locatedIn("r")}, []string{us, "r", "r"}},
		"empty":             {"", script{locatedIn("")}, []string{us, us, us}},
		"denied":            {"", script{reject(403, "AccessDenied", hint)}, []string{us, "r", "r"}},
		"denied, no hint":   {"", script{reject(403, "AccessDenied"), malformed}, []string{us, us, "r", "r"}},
		"not implemented":   {"", script{reject(501, "NotImplemented")}, []string{us, us, us}},
		"throttled":         {"", script{reject(503, "SlowDown"), locatedIn("r")}, []string{us, us, "r", "r"}},
		"the host's region": {"h", script{reject(301, "PermanentRedirect", hint)}, []string{"h", "r", "r"}},
		"wrong guess": {"", script{respond(200, webPage), reject(301, "PermanentRedirect"), locatedIn("r")},
			[]string{us, us, us, "r", "r"}},
	} {
		t.Setenv("AWS_REGION", c.variable)
		s := append(c.script, respond(200, object))
		withMock(t, "s3://bucket?endpoint=http://store.test", s, func(t *testing.T, m *mock) {
			err := errors.Join(get(t.Context(), m.retrying), get(t.Context(), m.retrying))
			if got := m.seen(signedRegion); err != nil || !slices.Equal(got, c.want) {
				t.Errorf("%s: %q, %v", name, got, err)
			}
		})
	}
}

// TestServerSideEncryption: only uploads have the headers, because AWS rejects a download with them.
func TestServerSideEncryption(t *testing.T) {
	setCredentialsFile(t, credentialsFile)
	const header = "X-Amz-Server-Side-Encryption"
	for options, want := range map[string]string{
		"": "", "&sse=AES256": "AES256", "&sse=aws:kms": "aws:kms", "&sse=aws:kms&sse-kms-key-id=a/k": "aws:kms a/k",
	} {
		withMock(t, mockURL+options, script{respond(200, ""), respond(200, object)}, func(t *testing.T, m *mock) {
			err := errors.Join(put(t.Context(), m.direct), get(t.Context(), m.direct))
			got := m.seen(func(r *http.Request) string {
				return strings.TrimSpace(r.Header.Get(header) + " " + r.Header.Get(header+"-Aws-Kms-Key-Id"))
			})
			if err != nil || !slices.Equal(got, []string{want, ""}) {
				t.Errorf("%s: %q, %v", options, got, err)
			}
		})
	}
}
