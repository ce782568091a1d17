package archiveurl

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/remedy"
)

// objectBytesMax is well above a full object plus the server's largest command. Get fails for a larger object.
const objectBytesMax = 128 << 20

var errTooLarge = errors.New("the object is too large to belong to an archive")

// s3Store implements balsa.ObjectStore.
type s3Store struct {
	client         *minio.Core
	transport      *http.Transport
	bucket, prefix string
	failed         func(error) // see Options.Failed
}

var (
	_ archive.VersionLister = (*s3Store)(nil)
	_ archive.IdleCloser    = (*s3Store)(nil)
)

func (s *s3Store) CloseIdleArchiveConnections() { s.transport.CloseIdleConnections() }

func (s *s3Store) Put(ctx context.Context, name string, data []byte) error {
	// Buckets with Object Lock require Content-MD5. DisableContentSha256 only turns off aws-chunked bodies, which
	// several providers reject: the payload is still signed.
	md5Sum, shaSum := md5.Sum(data), sha256.Sum256(data)
	_, err := s.client.PutObject(ctx, s.bucket, s.prefix+name, bytes.NewReader(data), int64(len(data)),
		base64.StdEncoding.EncodeToString(md5Sum[:]), hex.EncodeToString(shaSum[:]),
		minio.PutObjectOptions{DisableContentSha256: true})
	return s.wrap(ctx, "put", name, err)
}

func (s *s3Store) Get(ctx context.Context, name string) ([]byte, error) {
	data, err := s.get(ctx, name)
	if isNoSuchKey(err) {
		return nil, fmt.Errorf("get %s: %w", s.url(name), fs.ErrNotExist)
	}
	return data, s.wrap(ctx, "get", name, err)
}

func (s *s3Store) get(ctx context.Context, name string) ([]byte, error) {
	body, info, _, err := s.client.GetObject(ctx, s.bucket, s.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return nil, err
	}
	defer body.Close()
	if info.Size > objectBytesMax {
		return nil, errTooLarge
	}
	data := bytes.NewBuffer(make([]byte, 0, max(info.Size, 0)+bytes.MinRead))
	if _, err := data.ReadFrom(io.LimitReader(body, objectBytesMax+1)); err != nil {
		return nil, err
	}
	if data.Len() > objectBytesMax {
		return nil, errTooLarge
	}
	return data.Bytes(), nil
}

func (s *s3Store) List(ctx context.Context, prefix, after string) ([]string, error) {
	versions, err := s.ListVersions(ctx, prefix, after)
	return slices.Sorted(maps.Keys(versions)), err
}

// ListVersions returns the ETag of each object.
func (s *s3Store) ListVersions(ctx context.Context, prefix, after string) (map[string]string, error) {
	versions := map[string]string{}
	options := minio.ListObjectsOptions{Prefix: s.prefix + prefix, Recursive: true, FetchOwner: new(false)}
	if after != "" {
		options.StartAfter = s.prefix + after
	}
	for object := range s.client.ListObjectsIter(ctx, s.bucket, options) {
		if object.Err != nil {
			return nil, s.wrap(ctx, "list", prefix, object.Err)
		}
		// Some servers and copy tools add an object for each directory.
		if name := strings.TrimPrefix(object.Key, s.prefix); name > after && !strings.HasSuffix(name, "/") {
			versions[name] = object.ETag
		}
	}
	if err := ctx.Err(); err != nil { // the iterator then ends without an error, which would look like "empty"
		return nil, s.wrap(ctx, "list", prefix, err)
	}
	return versions, nil
}

func (s *s3Store) Delete(ctx context.Context, name string) error {
	err := s.client.RemoveObject(ctx, s.bucket, s.prefix+name, minio.RemoveObjectOptions{})
	if isNoSuchKey(err) {
		return nil
	}
	return s.wrap(ctx, "delete", name, err)
}

func isNoSuchKey(err error) bool { return minio.ToErrorResponse(err).Code == minio.NoSuchKey }

func (s *s3Store) url(name string) string { return "s3://" + s.bucket + "/" + s.prefix + name }

// requestError has the kind of a failure, which decides whether package archive retries. It hides the cause, so that a
// missing token file is not mistaken for a missing object.
type requestError struct {
	text   string
	kind   error
	advice error // the end of text; may be nil
}

var _ remedy.Carrier = requestError{}

func (e requestError) Steps() remedy.Remedy { return remedy.Of(e.advice) }

func (e requestError) Error() string { return e.text }
func (e requestError) Unwrap() error { return e.kind }

func (s *s3Store) wrap(ctx context.Context, operation, name string, err error) error {
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return fmt.Errorf("%s %s: %w", operation, s.url(name), ctx.Err())
	}
	response := minio.ToErrorResponse(err)
	e := requestError{fmt.Sprintf("%s %s: %v", operation, s.url(name), err), kindOf(response), nil}
	if response.Code != "" {
		e.text = fmt.Sprintf("%s %s: %s: %v", operation, s.url(name), response.Code, err)
	}
	switch {
	case response.Code == minio.NoSuchBucket:
		e.text = fmt.Sprintf("bucket %s does not exist at %s: create it, or correct the URL", s.bucket,
			s.client.EndpointURL())
	case response.Code == "InvalidObjectState":
		e.advice = archive.ErrRetrieve
		e.text += ": the object is in cold storage, and " + e.advice.Error()
	case response.StatusCode == http.StatusForbidden || response.Code == "AuthorizationHeaderMalformed":
		e.text += ": check the credentials, their permissions and the region"
	}
	if s.failed != nil && e.kind != fs.ErrPermission {
		s.failed(e)
	}
	return e
}

// kindOf returns nil for a failure without a response, or with one that is not S3's.
func kindOf(r minio.ErrorResponse) error {
	switch status := r.StatusCode; {
	case status >= 500 && status != http.StatusNotImplemented, status == http.StatusTooManyRequests,
		status == http.StatusRequestTimeout, status == http.StatusConflict, r.Code == "RequestTimeout":
		return archive.ErrBusy
	case r.Code == "BadDigest", r.Code == "IncompleteBody", r.Code == "ExpiredToken": // a retry may succeed
	case status >= 400:
		return fs.ErrPermission
	}
	return nil
}

// listingBytesMax is well above a page of 1,000 names.
const listingBytesMax = 16 << 20

// validating rejects responses that are not from S3, such as a proxy's maintenance page. The client would decode any
// well-formed document as an empty listing, and treat any 404 as a missing object.
type validating struct {
	http.RoundTripper
	bucket string
}

func (v validating) RoundTrip(request *http.Request) (*http.Response, error) {
	r, err := v.RoundTripper.RoundTrip(request)
	if err != nil || r.StatusCode >= 500 || r.StatusCode == http.StatusTooManyRequests {
		return r, err
	}
	valid := !strings.HasPrefix(r.Header.Get("Content-Type"), "text/html")
	if query := request.URL.Query(); valid && r.StatusCode < 300 && query.Has("list-type") {
		var page struct {
			XMLName  xml.Name `xml:"ListBucketResult"`
			Name     string
			Contents []struct{}
		}
		body, err := io.ReadAll(io.LimitReader(r.Body, listingBytesMax))
		if r.Body.Close(); err != nil {
			return nil, err
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		// An access point's listing has the name of the bucket behind it.
		isAlias := strings.HasSuffix(v.bucket, "-s3alias")
		valid = xml.Unmarshal(body, &page) == nil &&
			(len(page.Contents) > 0 || page.Name == v.bucket || isAlias && page.Name != "")
	}
	//mutant:false s3-web-page-is-a-response
	if !valid {
		r.Body.Close()
		return nil, fmt.Errorf("the response (%s) is not from an S3 server: check the endpoint, and any proxy",
			r.Status)
	}
	return r, nil
}
