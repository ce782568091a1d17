package s3

import (
	"cmp"
	"encoding/xml"
	"errors"
	"maps"
	"net/url"
	"strings"

	"github.com/balsa-raft/balsa/internal/archive/objstore"
)

// listing is a call of ListObjectsV2. Its cursors are encoded query parameters.
type listing struct {
	bucket     string
	root       string // the archive's prefix
	dir, after string // relative to root
}

// query omits start-after beside a continuation token, because stores disagree on which of them counts.
func (l listing) query(cursor string) url.Values {
	query, _ := url.ParseQuery(cursor)
	if cursor == "" && l.after != "" {
		query.Set("start-after", l.root+l.after)
	}
	query.Set("list-type", "2")
	query.Set("prefix", l.root+l.dir)
	query.Set("encoding-type", "url")
	return query
}

func asListObjectsV1(query url.Values) url.Values {
	if query = maps.Clone(query); query.Has("start-after") {
		query.Set("marker", query.Get("start-after"))
	}
	query.Del("start-after")
	query.Del("list-type")
	return query
}

type listBucketResult struct {
	XMLName                                   xml.Name `xml:"ListBucketResult"`
	Name, EncodingType, NextContinuationToken string
	IsTruncated                               *bool
	Contents                                  []struct{ Key, ETag, LastModified, Size string }
}

var errInvalidListing = errors.New("the listing is incomplete, or of another prefix: check that the store and any " +
	"proxy support ListObjectsV2, and the option path-style")

func (l listing) decode(r *s3Response) (objstore.Page, error) {
	var result listBucketResult
	valid := r.isSuccess() && xml.Unmarshal(r.body, &result) == nil && l.isOfBucket(result)
	//mutant:false s3-web-page-is-a-response
	if !valid {
		return objstore.Page{}, r.failure()
	}
	page, last := objstore.Page{Versions: map[string]string{}}, ""
	for _, object := range result.Contents {
		key, ok := l.decodeKey(object.Key, result.EncodingType)
		if !ok {
			return objstore.Page{}, errInvalidListing
		}
		// Some servers and copy tools add an object for each directory.
		if name := key[len(l.root):]; name > l.after && !strings.HasSuffix(name, "/") {
			page.Versions[name] = cmp.Or(strings.Trim(object.ETag, `"`), object.LastModified+object.Size)
		}
		last = key
	}
	token := result.NextContinuationToken
	switch isTruncated := *cmp.Or(result.IsTruncated, new(token != "")); {
	case !isTruncated:
	case token != "":
		page.Next = url.Values{"continuation-token": {token}}.Encode()
	case last != "": // the store has ignored list-type, and responded to ListObjects
		page.Next = url.Values{"marker": {last}, "start-after": {last}}.Encode()
	default:
		return objstore.Page{}, errInvalidListing
	}
	return page, nil
}

// isOfBucket is strict about an empty listing, after which a server would bootstrap instead of restoring.
func (l listing) isOfBucket(result listBucketResult) bool {
	isAlias := strings.HasSuffix(l.bucket, "-s3alias") // of an access point, whose listing names the bucket behind it
	return len(result.Contents) > 0 || result.Name == l.bucket || isAlias && result.Name != ""
}

// decodeKey returns the form that has the requested prefix. Stores differ in whether they apply encoding-type, whether
// they say so, and what a plus sign means.
func (l listing) decodeKey(raw, encoding string) (key string, ok bool) {
	asQuery, _ := url.QueryUnescape(raw)
	asPath, _ := url.PathUnescape(raw)
	forms := []string{raw, asQuery, asPath}
	if encoding == "url" {
		forms = []string{asQuery, asPath, raw}
	}
	for _, key := range forms {
		if key != "" && strings.HasPrefix(key, l.root+l.dir) {
			return key, true
		}
	}
	return "", false
}
