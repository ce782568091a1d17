package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync/atomic"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/balsa-raft/balsa/internal/archive/objstore"
)

// s3Client sends requests to one bucket, with minio-go's signatures and credentials. Package archive adds deadlines and
// retries. minio-go's own client does not fit: it cannot cancel or resume a single page of a listing, takes any 404
// for a missing object and any document for an empty listing, and rejects downloads for headers that nobody needs.
type s3Client struct {
	http        *http.Client
	endpoint    *s3Endpoint
	region      *s3Region
	credentials *credentialsCache
}

type s3Request struct {
	method string
	key    string // empty for the bucket
	query  url.Values
	header http.Header
	body   []byte
}

// do returns an error only if there is no complete response to the request.
func (c *s3Client) do(ctx context.Context, q s3Request) (*s3Response, error) {
	region := c.region.get()
	if region == "" {
		r, err := c.sendIn(ctx, "", s3Request{method: http.MethodGet, query: url.Values{"location": {""}}})
		if err != nil {
			return nil, err
		}
		if region, err = decodeLocation(r); err != nil {
			return nil, err
		}
		c.region.set(region)
	}
	r, err := c.sendIn(ctx, region, q)
	if err != nil || r.isSuccess() {
		return r, err
	}
	if actual := c.region.correct(r.failure()); actual != "" {
		return c.sendIn(ctx, actual, q)
	}
	return r, nil
}

// sendIn sends a request in a region, which is empty while it is unknown.
func (c *s3Client) sendIn(ctx context.Context, region string, q s3Request) (*s3Response, error) {
	meter := objstore.MeterOf(ctx)
	keys, err := c.credentials.get(ctx)
	if err != nil {
		return nil, err
	}
	meter.Step()
	host, fallback := c.endpoint.hosts(region)
	e := exchange{c, q, cmp.Or(region, defaultRegion), keys, meter}
	r, err := e.sendTo(ctx, host)
	if fallback != "" && errors.As(err, new(connectError)) {
		// A bucket policy may deny the other route. That must not turn an outage into a permanent error.
		other, otherErr := e.sendTo(ctx, fallback)
		if otherErr == nil && (other.isSuccess() || other.isNoSuchKey() || other.failure().otherRegion != "") {
			c.endpoint.prefer(fallback)
			r, err = other, nil
		} else if otherErr == nil {
			err = fallbackError(err, fallback, other.failure())
		}
	}
	if err == nil && !r.isSuccess() && r.failure().rejectsCredentials() {
		c.credentials.expire()
	}
	return r, err
}

// connectError is a failure of DNS, TCP, TLS or a proxy's tunnel.
type connectError struct{ error }

func (e connectError) Unwrap() error { return e.error }

// exchange is a request that lacks only its host.
type exchange struct {
	client *s3Client
	s3Request
	region string
	keys   credentials.Value
	meter  *objstore.Meter
}

func (e exchange) sendTo(ctx context.Context, host string) (*s3Response, error) {
	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	request, err := e.sign(httptrace.WithClientTrace(ctx, trace), host)
	if err != nil {
		return nil, err
	}
	response, err := e.client.http.Do(request)
	if err != nil && !connected.Load() {
		return nil, connectError{err}
	} else if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	e.meter.Step()
	limit := documentBytesMax
	switch {
	case e.method == http.MethodHead:
		response.ContentLength = 0 // it is the object's size, and no body follows
	case e.method == http.MethodGet && e.key != "":
		limit = objstore.ObjectBytesMax
	}
	body, err := readBody(response, limit, e.meter)
	return &s3Response{response.StatusCode, response.Header, body, e.region}, err
}

// sign uses neither aws-chunked bodies nor x-amz-checksum headers, which several providers reject.
func (e exchange) sign(ctx context.Context, host string) (*http.Request, error) {
	query := e.query
	if e.region == snowballRegion {
		query = asListObjectsV1(query)
	}
	request, err := http.NewRequestWithContext(ctx, e.method, e.client.endpoint.requestURL(host, e.key, query), nil)
	if err != nil {
		return nil, err
	}
	if len(e.body) > 0 {
		open := func() io.ReadCloser { return io.NopCloser(io.TeeReader(bytes.NewReader(e.body), e.meter)) }
		request.Body, request.ContentLength = open(), int64(len(e.body))
		request.GetBody = func() (io.ReadCloser, error) { return open(), nil }
	}
	sum := sha256.Sum256(e.body)
	maps.Copy(request.Header, e.header)
	request.Header.Set("X-Amz-Content-Sha256", hex.EncodeToString(sum[:]))
	request.Header.Set("User-Agent", "Balsa minio-go")
	sign := signer.SignV4
	if s3utils.IsAmazonOutpostsEndpoint(e.client.endpoint.url) {
		sign = signer.SignV4Outposts
	}
	return sign(*request, e.keys.AccessKeyID, e.keys.SecretAccessKey, e.keys.SessionToken, e.region), nil
}
