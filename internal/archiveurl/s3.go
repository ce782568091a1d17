package archiveurl

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
)

// objectBytesMax is well above a full object plus the server's largest command. Get fails for a larger object.
const objectBytesMax = 128 << 20

var errTooLarge = errors.New("the object is too large to belong to an archive")

// s3Store implements balsa.ObjectStore.
type s3Store struct {
	client         *minio.Core
	bucket, prefix string
}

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

func (s *s3Store) List(ctx context.Context, prefix, after string) (names []string, err error) {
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
			names = append(names, name)
		}
	}
	if err := ctx.Err(); err != nil { // the iterator then ends without an error, which would look like "empty"
		return nil, s.wrap(ctx, "list", prefix, err)
	}
	slices.Sort(names)
	return names, nil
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

// wrap wraps only the context's error: a missing token file must not pass for a missing object.
func (s *s3Store) wrap(ctx context.Context, operation, name string, err error) error {
	switch response := minio.ToErrorResponse(err); {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("%s %s: %w", operation, s.url(name), ctx.Err())
	case response.Code == minio.NoSuchBucket:
		return fmt.Errorf("bucket %s does not exist at %s: create it, or correct the URL", s.bucket,
			s.client.EndpointURL())
	case response.StatusCode == http.StatusForbidden || response.Code == "AuthorizationHeaderMalformed":
		return fmt.Errorf("%s %s: %s: %v: check the credentials, their permissions and the region",
			operation, s.url(name), response.Code, err)
	case response.Code != "":
		return fmt.Errorf("%s %s: %s: %v", operation, s.url(name), response.Code, err)
	}
	return fmt.Errorf("%s %s: %v", operation, s.url(name), err)
}
