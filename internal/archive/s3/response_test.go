package s3

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

const (
	html     = "Content-Type: text/html; charset=UTF-8"
	modified = "Last-Modified: Thu, 01 Jan 2026 00:00:00 GMT"
	webPage  = "<!DOCTYPE html><html><body>Back soon.</body></html>"
)

func gzipped(text string) string {
	var b strings.Builder
	w := gzip.NewWriter(&b)
	io.WriteString(w, text)
	w.Close()
	return b.String()
}

func TestAcceptedResponses(t *testing.T) {
	setCredentialsFile(t, credentialsFile)
	for name, c := range map[string]struct {
		do       operation
		response http.HandlerFunc
		want     error
	}{
		"Google, Swift: upload":   {put, respond(200, "", html, `ETag: "1"`), nil},
		"upload without an ETag":  {put, respond(201, ""), nil},
		"Google, Swift: delete":   {remove, respond(204, "", html), nil},
		"delete with 200":         {remove, respond(200, ""), nil},
		"Google: second delete":   {remove, reject(404, "NoSuchKey"), nil},
		"delete with a bare 404":  {remove, respond(404, ""), nil},
		"AWS, B2: delete marker":  {get, reject(404, "NoSuchKey", "X-Amz-Delete-Marker: true"), fs.ErrNotExist},
		"missing, without a body": {get, respond(404, "", "X-Amz-Request-Id: 1"), fs.ErrNotExist},
		"missing, as HTML":        {get, reject(404, "NoSuchKey", html), fs.ErrNotExist},
		"no headers":              {get, respond(200, object), nil},
		"odd headers":             {get, respond(200, object, html, "Expires: 0", `ETag: W/"1-2"`), nil},
		"gzip":                    {get, respond(200, gzipped(object), "Content-Encoding: gzip"), nil},
		"gzip only in the header": {get, respond(200, object, "Content-Encoding: gzip"), nil},
		"corrupt object":          {get, respond(200, "garbage", modified), nil},
		"emptied object":          {get, respond(200, "", `ETag: "d41d8cd98f00b204e9800998ecf8427e"`), nil},
		"listing as HTML":         {list, respond(200, listingOf(""), html), nil},
		"listing with gzip":       {list, respond(200, gzipped(listingOf("")), "Content-Encoding: gzip"), nil},
	} {
		withMock(t, mockURL, script{c.response}, func(t *testing.T, m *mock) {
			if err := c.do(t.Context(), m.direct); !errors.Is(err, c.want) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

// TestErrorResponses: every operation fails with the right kind, and with advice that the commands leave alone.
func TestErrorResponses(t *testing.T) {
	setCredentialsFile(t, credentialsFile)
	busy, denied := objstore.ErrBusy, fs.ErrPermission
	for i, c := range []struct {
		from     string
		response http.HandlerFunc
		kind     error
		advice   string
	}{
		{"AWS, Ceph", reject(503, "SlowDown"), busy, "throttling"},
		{"AWS", reject(400, "KMS.ThrottlingException"), busy, "rate limits"},
		{"AWS", reject(403, "RequestThrottled"), busy, "rate limits"},
		{"AWS", reject(400, "RequestTimeout"), busy, "unavailable"},
		{"AWS", reject(200, "InternalError", modified), busy, "unavailable"},
		{"AWS", reject(400, "KMS.DisabledException"), denied, "key is enabled"},
		{"AWS", reject(403, "InvalidObjectState"), denied, "must be retrieved"},
		{"AWS", reject(403, "AccessDenied"), denied, "permissions"},
		{"AWS", reject(403, "RequestTimeTooSkewed"), nil, "clocks"},
		{"AWS", reject(400, "ExpiredToken"), nil, "renew"},
		{"AWS", reject(404, "NoSuchBucket"), denied, "create it"},
		{"AWS", reject(301, "PermanentRedirect", "X-Amz-Bucket-Region: eu-west-1"), nil, "region=eu-west-1"},
		{"AWS, Google", reject(307, "TemporaryRedirect", "Location: http://other.test/"), nil, "own endpoint"},
		{"Google", reject(400, "CloudKmsDisabledKey"), denied, "key is enabled"},
		{"Google", reject(400, "CrcMismatch"), nil, "proxy"},
		{"R2", reject(429, "TooManyRequests"), busy, "rate limits"},
		{"R2", reject(401, "Unauthorized"), denied, "credentials"},
		{"R2", reject(400, "ClientDisconnect"), nil, "proxy"},
		{"R2", reject(400, "ExpiredRequest"), nil, "clocks"},
		{"B2", reject(403, "AccessDenied: Cannot upload files, storage cap exceeded."), nil, "raise"},
		{"Ceph", reject(403, "QuotaExceeded"), nil, "raise"},
		{"MinIO", reject(507, "XMinioStorageFull"), busy, "raise"},
		{"Swift", respond(498, "Slow down", html), busy, "rate limits"},
		{"proxy", respond(408, webPage, html), busy, "unavailable"},
		{"proxy", respond(403, ""), denied, "credentials"},
		{"proxy", respond(200, webPage, modified, `ETag: "1"`), nil, "not from an S3 server"},
		{"proxy", respond(200, "Back soon.", html, modified), nil, "not from an S3 server"},
		{"proxy", respond(302, "", "Location: /login"), nil, "not from an S3 server"},
		{"proxy", respond(403, webPage, html), nil, "not from an S3 server"},
		{"proxy", respond(404, webPage, "X-Amz-Request-Id: 1"), nil, "not from an S3 server"},
		{"proxy", respond(404, "404 page not found"), nil, "not from an S3 server"},
	} {
		withMock(t, mockURL, script{c.response}, func(t *testing.T, m *mock) {
			for j, do := range []operation{put, get, list, remove} {
				err := do(t.Context(), m.direct)
				wrapped := fmt.Errorf("%w: %w", archive.ErrUnreadable, err)
				if errors.Unwrap(err) != c.kind || !strings.Contains(fmt.Sprint(err), c.advice) ||
					platform.Remedy(wrapped) != wrapped {
					t.Errorf("case %d (%s), operation %d: %v (%v)", i, c.from, j, err, errors.Unwrap(err))
				}
			}
		})
	}
}

// TestEmptyResponses: a proxy without a route makes no object missing or corrupt, and no listing empty.
func TestEmptyResponses(t *testing.T) {
	setCredentialsFile(t, credentialsFile)
	for _, status := range []int{200, 204, 404} {
		withMock(t, mockURL, script{respond(status, "")}, func(t *testing.T, m *mock) {
			for _, do := range []operation{get, list} {
				if err := do(t.Context(), m.direct); err == nil || errors.Unwrap(err) != nil {
					t.Errorf("status %d: %v", status, err)
				}
			}
		})
	}
}

func TestListings(t *testing.T) {
	setCredentialsFile(t, credentialsFile)
	const (
		a, b      = "p +/log/a", "p +/log/b"
		encoded   = "<EncodingType>url</EncodingType>"
		truncated = "<IsTruncated>true</IsTruncated>"
	)
	cursor := func(r *http.Request) string {
		query := r.URL.Query()
		return query.Get("continuation-token") + query.Get("marker")
	}
	for name, c := range map[string]struct {
		pages   script
		cursors []string // nil if the listing must fail
	}{
		"short and empty pages": {
			script{listed(continued("+/="), a), listed(continued("2")), listed("", b)}, []string{"", "+/=", "2"}},
		"throttled page": {
			script{listed(continued("1"), a), reject(503, "SlowDown"), listed("", b)}, []string{"", "1", "1"}},
		"stalled page":          {script{listed(continued("1"), a), stall, listed("", b)}, []string{"", "1", "1"}},
		"ListObjects V1":        {script{listed(truncated, a), listed("", b)}, []string{"", a}},
		"encoded":               {script{listed(encoded, "p+%2B/log/a", "p%20+%2Flog%2Fb")}, []string{""}},
		"silently encoded":      {script{listed("", "p+%2B/log/a", "p%20%2B/log/b")}, []string{""}},
		"not encoded":           {script{listed(encoded, a, b)}, []string{""}},
		"start-after ignored":   {script{listed("", "p +/log/", "p +/log/0", b, a)}, []string{""}},
		"token ignored":         {script{listed(continued("1"), a)}, nil},
		"no way to continue":    {script{listed(truncated)}, nil},
		"another prefix":        {script{listed("", "q/log/a")}, nil},
		"web page as next page": {script{listed(continued("1"), a), respond(200, webPage)}, nil},
	} {
		withMock(t, strings.Replace(mockURL, "/p", "/p%20+", 1), c.pages, func(t *testing.T, m *mock) {
			names, err := m.retrying.List(t.Context(), "log/", "log/0")
			isRight := slices.Equal(names, []string{"log/a", "log/b"}) && slices.Equal(m.seen(cursor), c.cursors)
			if (err != nil) != (c.cursors == nil) || err == nil && !isRight {
				t.Errorf("%s: %q, %v, with the cursors %q", name, names, err, m.seen(cursor))
			}
		})
	}
}

func TestOversizedListing(t *testing.T) {
	setCredentialsFile(t, credentialsFile)
	response := respond(200, gzipped(strings.Repeat(" ", documentBytesMax+1)), "Content-Encoding: gzip")
	withMock(t, mockURL, script{response}, func(t *testing.T, m *mock) {
		if err := list(t.Context(), m.direct); !strings.Contains(fmt.Sprint(err), "more than 16 MiB") {
			t.Error(err)
		}
	})
}

// TestOversizedObject: it is corrupt, but a proxy's endless page is an outage.
func TestOversizedObject(t *testing.T) {
	setCredentialsFile(t, credentialsFile)
	length := fmt.Sprint("Content-Length: ", objstore.ObjectBytesMax+1)
	for header, isCorrupt := range map[string]bool{modified: true, html: false} {
		withMock(t, mockURL, script{respond(200, object, length, header)}, func(t *testing.T, m *mock) {
			err := get(t.Context(), m.direct)
			if !strings.Contains(fmt.Sprint(err), "more than 80 MiB") || objstore.IsFinal(err) != isCorrupt {
				t.Errorf("%s: %v", header, err)
			}
		})
	}
}

func FuzzResponse(f *testing.F) {
	f.Add(200, listingOf(continued("1"), "p/log/a"))
	f.Add(200, "<LocationConstraint>EU</LocationConstraint>")
	f.Add(404, "<Error><Code>NoSuchKey</Code></Error>")
	f.Add(500, strings.Repeat("x", 4*messageBytesMax))
	f.Fuzz(func(t *testing.T, status int, body string) {
		r := &s3Response{status: status, body: []byte(body)}
		decodeLocation(r)
		_, err := listing{bucket: "bucket", root: "p/", dir: "log/"}.decode(r)
		if err == nil && !strings.Contains(body, "ListBucketResult") || r.isNoSuchKey() && r.isObject() ||
			len(r.failure().Error()) > 3*messageBytesMax {
			t.Errorf("%d %q", status, body)
		}
	})
}

func TestProxyLimitsTheBody(t *testing.T) {
	setCredentialsFile(t, credentialsFile)
	nginx := respond(413, "<html><head><title>413 Request Entity Too Large</title></head></html>")
	withMock(t, mockURL, script{nginx}, func(t *testing.T, m *mock) {
		for size, want := range map[int]string{2 << 20: "client_max_body_size 16m", 20<<20 + 1: "at least 21 MiB"} {
			err := m.retrying.Put(t.Context(), "a", make([]byte, size))
			if !errors.Is(err, fs.ErrPermission) || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want a final error with %q", err, want)
			}
		}
	})
}
