package archive

import (
	"context"
	"errors"
	"maps"
)

// Pager is a Store whose listings take several requests. Each is retried by itself: a long listing that started over
// would never finish on a store that throttles.
type Pager interface {
	// ListPage returns a part of ListVersions. The first cursor is empty.
	ListPage(ctx context.Context, prefix, after, cursor string) (Page, error)
}

// Page is a part of a listing. It may be empty even if more follow.
type Page struct {
	Versions map[string]string
	Next     string // the cursor of the next page; empty in the last one
}

// emptyPagesMax bounds the consecutive pages without a new name, as in a run of delete markers. Then a listing fails.
const emptyPagesMax = 10_000

var errEndlessListing = errors.New("the store's listing does not advance: check that the store and any proxy support " +
	"ListObjectsV2")

// JoinPages returns a whole listing.
func JoinPages(fetch func(cursor string) (Page, error)) (map[string]string, error) {
	versions := map[string]string{}
	for cursor, empty := "", 0; empty < emptyPagesMax; empty++ {
		page, err := fetch(cursor)
		if err != nil {
			return nil, err
		}
		known := len(versions)
		maps.Copy(versions, page.Versions)
		switch {
		case page.Next == "":
			return versions, nil
		case len(versions) > known:
			empty = 0
		case page.Next == cursor:
			return nil, errEndlessListing
		}
		cursor = page.Next
	}
	return nil, errEndlessListing
}
