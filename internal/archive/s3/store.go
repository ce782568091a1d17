// Package s3 keeps the objects of a backup archive in an S3 bucket. It is not part of the library, because it links
// minio-go.
package s3

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/balsa-raft/balsa/internal/archive/objstore"
)

// Store implements objstore.Store. Each method checks that its response is S3's, and not a proxy's web page.
type Store struct {
	client     *s3Client
	prefix     string
	encryption encrypt.ServerSide // may be nil
	failed     func(error)        // see Options.Failed

	lackedRangesAt atomic.Int64 // Unix time; see Peek
}

func (s *Store) CloseIdle() { s.client.http.CloseIdleConnections() }

func (*Store) Pace() objstore.Pace { return objstore.BilledPace() }

func (s *Store) Put(ctx context.Context, name string, data []byte) error {
	sum := md5.Sum(data)
	header := http.Header{
		"Content-Md5":  {base64.StdEncoding.EncodeToString(sum[:])}, // buckets with Object Lock require it
		"Content-Type": {"application/octet-stream"},
	}
	if s.encryption != nil {
		s.encryption.Marshal(header)
	}
	r, err := s.client.do(ctx, s3Request{method: http.MethodPut, key: s.prefix + name, header: header, body: data})
	if err == nil && !r.isAcknowledgement() {
		failure := r.failure()
		failure.uploadBytes = len(data)
		err = failure
	}
	return s.wrap(ctx, "put", name, err)
}

func (s *Store) Get(ctx context.Context, name string) (none objstore.Object, _ error) {
	r, err := s.client.do(ctx, s3Request{method: http.MethodGet, key: s.prefix + name})
	switch {
	case isOversizedObject(r, err):
		return none, fmt.Errorf("get %s: %w", s.url(name), err)
	case err != nil:
		return none, s.wrap(ctx, "get", name, err)
	case r.isObject():
		return objstore.Object{Data: r.body, Version: r.version()}, nil
	case r.isNoSuchKey():
		return none, fmt.Errorf("get %s: %w", s.url(name), fs.ErrNotExist)
	}
	return none, s.wrap(ctx, "get", name, r.failure())
}

func (r *s3Response) version() string { return strings.Trim(r.header.Get("ETag"), `"`) }

// Head takes a proxy's 404 for the store's, because there is no body to tell them apart. No restore depends on that.
func (s *Store) Head(ctx context.Context, name string) error {
	r, err := s.client.do(ctx, s3Request{method: http.MethodHead, key: s.prefix + name})
	switch {
	case err != nil:
		return s.wrap(ctx, "look up", name, err)
	case r.status == http.StatusOK && !r.hasHTMLType():
		return nil
	case r.status == http.StatusNotFound && (r.hasRequestID() || !r.hasHTMLType()):
		return fmt.Errorf("look up %s: %w", s.url(name), fs.ErrNotExist)
	}
	_, err = s.Get(ctx, name) // its response has the reason
	return err
}

// rangeRetryTime is long, because each attempt at a server without ranges downloads a whole object.
const rangeRetryTime = 6 * time.Hour

func (s *Store) Peek(ctx context.Context, name string) (string, error) {
	if time.Since(time.Unix(s.lackedRangesAt.Load(), 0)) < rangeRetryTime {
		return "", nil
	}
	header := http.Header{"Range": {"bytes=0-0"}}
	r, err := s.client.do(ctx, s3Request{method: http.MethodGet, key: s.prefix + name, header: header})
	switch {
	case isOversizedObject(r, err):
		return "", fmt.Errorf("get %s: %w", s.url(name), err)
	case err != nil:
	case r.status == http.StatusPartialContent:
		return r.version(), nil
	case r.isObject():
		s.lackedRangesAt.Store(time.Now().Unix())
	case explain("", s.client.endpoint, r.failure()).kind != objstore.ErrBusy: // it may reject only the range
		if _, err = s.Get(ctx, name); err == nil {
			s.lackedRangesAt.Store(time.Now().Unix())
		}
		return "", err
	default:
		err = r.failure()
	}
	return "", s.wrap(ctx, "get", name, err)
}

// List always returns the ETag of each object.
func (s *Store) List(ctx context.Context, q objstore.Query) (page objstore.Page, _ error) {
	l := listing{bucket: s.client.endpoint.bucket, root: s.prefix, dir: q.Dir, after: q.After}
	query := l.query(q.Cursor)
	// Only the first page is limited. With small later pages, a store that ignores start-after would need too many.
	if q.Limit > 0 && q.Cursor == "" {
		query.Set("max-keys", strconv.Itoa(q.Limit))
	}
	r, err := s.client.do(ctx, s3Request{method: http.MethodGet, query: query})
	if err == nil {
		page, err = l.decode(r)
	}
	return page, s.wrap(ctx, "list", q.Dir, err)
}

func (s *Store) Delete(ctx context.Context, names ...string) error {
	if len(names) == 1 {
		return s.deleteOne(ctx, names[0])
	}
	return s.deleteBatch(ctx, names)
}

func (s *Store) deleteOne(ctx context.Context, name string) error {
	r, err := s.client.do(ctx, s3Request{method: http.MethodDelete, key: s.prefix + name})
	if err == nil && !r.isAcknowledgement() && !r.isNoSuchKey() && !r.isEmptyNotFound() {
		err = r.failure()
	}
	return s.wrap(ctx, "delete", name, err)
}

func (s *Store) deleteBatch(ctx context.Context, names []string) error {
	type object struct{ Key string }
	request := struct {
		XMLName xml.Name `xml:"Delete"`
		Quiet   bool
		Object  []object
	}{Quiet: true}
	for _, name := range names {
		request.Object = append(request.Object, object{s.prefix + name})
	}
	body, err := xml.Marshal(request)
	if err != nil {
		return err
	}
	sum := md5.Sum(body)
	r, err := s.client.do(ctx, s3Request{
		method: http.MethodPost, query: url.Values{"delete": {""}}, body: body,
		header: http.Header{"Content-Md5": {base64.StdEncoding.EncodeToString(sum[:])}},
	})
	var result struct {
		XMLName xml.Name `xml:"DeleteResult"`
		Error   []object
	}
	if err == nil && (!r.isSuccess() || xml.Unmarshal(r.body, &result) != nil || len(result.Error) > 0) {
		err = r.failure()
	}
	return s.wrap(ctx, "delete", names[0], err)
}

func (s *Store) url(name string) string {
	return "s3://" + s.client.endpoint.bucket + "/" + s.prefix + name
}

func (s *Store) wrap(ctx context.Context, operation, name string, err error) error {
	if err == nil {
		return nil
	}
	if context.Cause(ctx) == objstore.ErrStalled {
		err = objstore.ErrStalled
	} else if ctx.Err() != nil {
		return fmt.Errorf("%s %s: %w", operation, s.url(name), ctx.Err())
	}
	e := explain(operation+" "+s.url(name), s.client.endpoint, err)
	if s.failed != nil && e.kind != fs.ErrPermission {
		s.failed(e)
	}
	return e
}
