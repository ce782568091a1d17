package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// s3Error is a response that its operation cannot use.
type s3Error struct {
	status        int
	code, message string // may be empty
	otherRegion   string // the bucket's region, if the request had another
	isForeign     bool   // nothing shows that the store has sent it
	uploadBytes   int    // zero for other requests
}

// Error codes that mean the same with any status.
var (
	busyCodes = []string{
		"SlowDown", "SlowDownRead", "SlowDownWrite", "TooManyRequests", "TooManyRequestsException",
		"RequestLimitExceeded", "BandwidthLimitExceeded", "RateLimitExceeded", "UserRateLimitExceeded",
		"RequestTimeout", "RequestTimeoutException", "PriorRequestNotComplete", "OperationAborted", "InternalError",
		"ServiceUnavailable", "KMS.LimitExceededException", "KMS.KMSInternalException",
		"KMS.DependencyTimeoutException", "KMS.KeyUnavailableException",
	}
	transferCodes = []string{
		"BadDigest", "CrcMismatch", "XAmzContentSHA256Mismatch", "IncompleteBody", "ClientDisconnect",
	}
	expiryCodes = []string{"ExpiredToken", "ExpiredTokenException", "TokenRefreshRequired"}
	keyCodes    = []string{"InvalidAccessKeyId", "InvalidToken", "SignatureDoesNotMatch", "Unauthorized"}
	clockCodes  = []string{"RequestTimeTooSkewed", "ExpiredRequest", "RequestExpired"}
	quotaCodes  = []string{"QuotaExceeded", "XMinioAdminBucketQuotaExceeded", "XMinioStorageFull"}
	regionCodes = []string{"AuthorizationHeaderMalformed", "InvalidRegion", "IllegalLocationConstraintException"}
)

// Swift's rate limiter sends 498, and Swift and MinIO send 499 after an interrupted upload.
var busyStatuses = []int{http.StatusRequestTimeout, http.StatusConflict, http.StatusTooManyRequests, 498, 499}

func (e *s3Error) Error() string {
	status := strings.TrimSpace(fmt.Sprint(e.status, " ", http.StatusText(e.status)))
	text := cmp.Or(e.code, status)
	if e.isForeign && !e.isBusy() {
		text = fmt.Sprintf("the response (%s) is not from an S3 server", status)
	}
	if e.message != "" {
		text += ": " + strings.TrimSuffix(e.message, ".")
	}
	return text
}

func (e *s3Error) isIn(codes []string) bool { return slices.Contains(codes, e.code) }

func (e *s3Error) mentions(text string) bool {
	return strings.Contains(strings.ToLower(e.code+" "+e.message), text)
}

func (e *s3Error) isBusy() bool {
	return e.status >= 500 && e.status != http.StatusNotImplemented || slices.Contains(busyStatuses, e.status) ||
		e.isIn(busyCodes) || strings.Contains(e.code, "Throttl")
}

// isOverQuota includes Backblaze B2's daily caps, which have the code AccessDenied.
func (e *s3Error) isOverQuota() bool { return e.isIn(quotaCodes) || e.mentions("cap exceeded") }

func (e *s3Error) isTooLarge() bool {
	return e.uploadBytes > 0 && (e.status == http.StatusRequestEntityTooLarge || e.code == "EntityTooLarge")
}

func (e *s3Error) isRedirect() bool { return e.status/100 == 3 }

func (e *s3Error) rejectsCredentials() bool { return e.isIn(expiryCodes) || e.isIn(keyCodes) }

func (e *s3Error) mayBeWrongRegion() bool {
	return e.isRedirect() || e.isIn(regionCodes) || e.code == "SignatureDoesNotMatch"
}

// kind returns fs.ErrPermission if a retry is futile. A restore may skip such an object, so a failure that passes by
// itself must not have that kind.
func (e *s3Error) kind() error {
	switch {
	case e.isBusy():
		return objstore.ErrBusy
	case e.isTooLarge() && !e.isOverQuota():
		return fs.ErrPermission
	case e.isForeign, e.status < 400, e.isIn(transferCodes), e.isIn(expiryCodes), e.isIn(clockCodes), e.isOverQuota():
		return nil
	}
	return fs.ErrPermission
}

func (e *s3Error) advice() string {
	switch {
	case e.isOverQuota():
		return "raise the quota or the cap of the bucket or its account"
	case e.isBusy():
		return "the store is throttling requests or is unavailable; if that lasts, check its status and rate limits"
	case e.isTooLarge():
		const usualMiB = 16 // a part of a full backup has a little more than 8 MiB
		return fmt.Sprintf("the upload has %d bytes; let the store and any proxy accept bodies of at least %d MiB "+
			"(in nginx, client_max_body_size %[2]dm)", e.uploadBytes, max(usualMiB, e.uploadBytes>>20+1))
	case e.otherRegion != "":
		return fmt.Sprintf("set region=%s in the URL, and correct any region in the endpoint", e.otherRegion)
	case e.isForeign:
		return "check the endpoint, and any proxy"
	case e.isRedirect():
		return "set the bucket's own endpoint and region in the URL"
	case e.isIn(clockCodes):
		return "synchronize the clocks of this host and the store"
	case e.isIn(expiryCodes):
		return "renew the credentials"
	case e.mentions("kms"), e.mentions("encryption"):
		return "check the options sse and sse-kms-key-id, and that the key is enabled and the credentials may use it"
	case e.status == http.StatusForbidden, e.status == http.StatusUnauthorized, e.isIn(regionCodes), e.isIn(keyCodes):
		return "check the credentials, their permissions and the region"
	}
	return "check the URL's options, and any proxy"
}

// fallbackError keeps the kind of the failure to connect.
func fallbackError(err error, fallback string, response *s3Error) error {
	return fmt.Errorf("%w; %s responded: %v", err, fallback, response)
}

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

func (e requestError) Is(target error) bool {
	return target == archive.ErrExplained || errors.Is(e.advice, target)
}

// explain returns the error of a request as the archive needs it: with advice for the operator, and with the kind by
// which callers decide, such as fs.ErrPermission.
func explain(request string, at *s3Endpoint, err error) requestError {
	e := requestError{text: fmt.Sprintf("%s: %v", request, err)}
	response, ok := errors.AsType[*s3Error](err)
	if !ok {
		if failure, ok := errors.AsType[net.Error](err); ok && failure.Timeout() {
			e.kind = context.DeadlineExceeded
		}
		return e
	}
	switch e.kind = response.kind(); response.code {
	case "NoSuchBucket":
		e.text = fmt.Sprintf("bucket %s does not exist at %s: create it, or correct the URL", at.bucket, &at.url)
	case "InvalidObjectState":
		e.kind, e.advice = fs.ErrPermission, archive.ErrRetrieve
		e.text += ": the object is in cold storage, and " + e.advice.Error()
	default:
		e.text += ": " + response.advice()
	}
	return e
}
