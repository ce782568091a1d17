package s3

import (
	"errors"
	"io/fs"
	"net/http"
	"testing"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/archive/objstore"
)

func withBucket(t *testing.T, s script, requests int, test func(*testing.T, objstore.Store)) {
	setCredentialsFile(t, credentialsFile)
	withMock(t, mockURL, s, func(t *testing.T, m *mock) {
		test(t, objstore.Adapt(m.direct))
		if seen := m.seen(func(r *http.Request) string { return r.Method }); len(seen) != requests {
			t.Errorf("the requests are %q, want %d", seen, requests)
		}
	})
}

func TestHead(t *testing.T) {
	withBucket(t, script{respond(200, ""), respond(404, ""), reject(403, "AccessDenied")}, 4,
		func(t *testing.T, b objstore.Store) {
			for _, want := range []error{nil, fs.ErrNotExist, fs.ErrPermission} {
				if err := b.Head(t.Context(), "a"); !errors.Is(err, want) {
					t.Errorf("got %v, want %v", err, want)
				}
			}
		})
}

// TestPeek ends with a server that rejects ranges, and must not be asked again.
func TestPeek(t *testing.T) {
	cold := reject(403, "InvalidObjectState")
	responses := script{respond(206, "B", `ETag: "v"`), cold, cold, reject(400, "InvalidRequest"), respond(200, object)}
	withBucket(t, responses, 5, func(t *testing.T, b objstore.Store) {
		for i, want := range []error{nil, fs.ErrPermission, nil, nil} {
			if version, err := b.Peek(t.Context(), "a"); !errors.Is(err, want) || (version == "v") != (i == 0) {
				t.Errorf("request %d: %q, %v", i, version, err)
			}
		}
	})
}

func TestColdStorageHasItsOwnError(t *testing.T) {
	responses := script{reject(403, "InvalidObjectState"), reject(403, "AccessDenied")}
	withBucket(t, responses, 2, func(t *testing.T, b objstore.Store) {
		for _, isCold := range []bool{true, false} {
			_, err := b.Get(t.Context(), "a")
			if !errors.Is(err, fs.ErrPermission) || errors.Is(err, archive.ErrRetrieve) != isCold {
				t.Errorf("cold is %t: got %v", isCold, err)
			}
		}
	})
}

func TestListFirstFollowsShortPages(t *testing.T) {
	pages := script{listed(continued("1"), "p/log/a"), listed(continued("2")), listed(continued("3"), "p/log/b")}
	withBucket(t, pages, 3, func(t *testing.T, b objstore.Store) {
		first, err := objstore.ListPages(t.Context(), b, objstore.Query{Dir: "log/", After: "log/", Limit: 2})
		if len(first.Versions) != 2 {
			t.Errorf("%q, %v", first.Versions, err)
		}
	})
}

func TestDeleteAllNeedsAFullSuccess(t *testing.T) {
	responses := script{
		respond(200, "<DeleteResult/>"), respond(200, "<DeleteResult><Error><Key>a</Key></Error></DeleteResult>"),
		reject(501, "NotImplemented"), listed(""), respond(200, ""),
	}
	withBucket(t, responses, len(responses), func(t *testing.T, b objstore.Store) {
		for i := range responses {
			if err := b.Delete(t.Context(), "a", "b"); (err == nil) != (i == 0) {
				t.Errorf("response %d: %v", i, err)
			}
		}
	})
}
