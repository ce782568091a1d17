package s3

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/md5"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/base/bounded"
)

// documentBytesMax is well above a page of 1,000 names. A request for anything but an object fails if its response is
// larger.
const documentBytesMax = 16 << 20

// readBody undoes gzip, which a proxy may apply unasked. The header alone may be wrong metadata from a copy tool.
func readBody(r *http.Response, bytesMax int, meter *objstore.Meter) ([]byte, error) {
	const name = "the response"
	body, err := bounded.ReadAll(io.TeeReader(r.Body, meter), name, r.ContentLength, bytesMax)
	if err == nil && strings.EqualFold(r.Header.Get("Content-Encoding"), "gzip") {
		if unzipped, err := gzip.NewReader(bytes.NewReader(body)); err == nil {
			return bounded.ReadAll(unzipped, name, 0, bytesMax)
		}
	}
	return body, err
}

// s3Response is a complete response, from the store or from a proxy in front of it.
type s3Response struct {
	status int
	header http.Header
	body   []byte
	region string // of the request
}

func (r *s3Response) isSuccess() bool { return r.status/100 == 2 }

func (r *s3Response) isEmpty() bool { return len(bytes.TrimSpace(r.body)) == 0 }

func (r *s3Response) has(header string) bool { return r.header.Get(header) != "" }

func (r *s3Response) hasRequestID() bool {
	return r.has("X-Amz-Request-Id") || r.has("X-Guploader-Uploadid")
}

func (r *s3Response) hasHTMLType() bool {
	return strings.HasPrefix(r.header.Get("Content-Type"), "text/html")
}

// isWebPage needs a body: Google Cloud Storage and Swift label their empty responses as HTML.
func (r *s3Response) isWebPage() bool {
	return !r.isEmpty() && r.hasHTMLType() || strings.HasPrefix(http.DetectContentType(r.body), "text/html")
}

// isAcknowledgement can be lenient, because uploads are read back, and an object that remains is deleted again.
func (r *s3Response) isAcknowledgement() bool {
	return r.isSuccess() && r.failure().code == "" && (!r.isWebPage() || r.hasRequestID())
}

// isObject reports whether the body is what the store holds. A proxy's page must not count as a corrupt object, which
// a restore would skip, and a corrupt object must not count as an outage, which would never end.
func (r *s3Response) isObject() bool {
	if r.status != http.StatusOK {
		return false
	}
	if archive.HasMagic(r.body) {
		return true
	}
	if sum := md5.Sum(r.body); strings.Trim(r.header.Get("ETag"), `"`) == hex.EncodeToString(sum[:]) {
		return true
	}
	return r.has("Last-Modified") && !r.hasHTMLType() && !r.isWebPage() && r.failure().code == ""
}

// isOversizedObject takes the results of a request. Only the headers can show that the body was an object.
func isOversizedObject(r *s3Response, err error) bool {
	return errors.Is(err, bounded.ErrTooLarge) && r != nil && r.isObject()
}

func (r *s3Response) isEmptyNotFound() bool { return r.status == http.StatusNotFound && r.isEmpty() }

// isNoSuchKey needs more than status 404, which a proxy also sends when it has no route.
func (r *s3Response) isNoSuchKey() bool {
	if r.isEmptyNotFound() {
		return r.hasRequestID() || r.has("X-Amz-Delete-Marker")
	}
	return !r.isSuccess() && r.failure().code == "NoSuchKey"
}

// failure describes a response that its operation cannot use. Status 200 can have an error document too.
func (r *s3Response) failure() *s3Error {
	var document struct {
		XMLName                        xml.Name `xml:"Error"`
		Code, Message, Details, Region string
	}
	e := &s3Error{status: r.status}
	if xml.Unmarshal(r.body, &document) == nil {
		e.code, e.message = oneLine(document.Code), oneLine(document.Message+" "+document.Details)
	}
	if e.code == "" {
		isDenial := r.status == http.StatusForbidden || r.status == http.StatusUnauthorized
		e.isForeign = r.isSuccess() || r.isWebPage() || !isDenial && !r.hasRequestID()
		if !r.isSuccess() && !r.isWebPage() {
			e.message = oneLine(string(r.body))
		}
	}
	region := oneLine(cmp.Or(document.Region, r.header.Get("X-Amz-Bucket-Region")))
	if region != r.region && (e.mayBeWrongRegion() || e.code == "AccessDenied" && r.region == defaultRegion) {
		e.otherRegion = region
	}
	return e
}

// messageBytesMax bounds the text that an error quotes from a response. The rest is dropped.
const messageBytesMax = 1 << 10

func oneLine(text string) string {
	return strings.Join(strings.Fields(strings.ToValidUTF8(text[:min(len(text), messageBytesMax)], "")), " ")
}
