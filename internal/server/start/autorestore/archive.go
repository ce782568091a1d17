package autorestore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/archive/archiveurl"
	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/node"
)

// CheckEmpty fails unless the archive at a URL has never had a backup. It is for a server that does not restore.
func CheckEmpty(ctx context.Context, a *node.Archive, url string) error {
	newest, err := headersOf(a).Choose(ctx, archive.Restorer{})
	name := archiveurl.Redact(url)
	switch {
	case err == nil:
		return fmt.Errorf("the backup archive %s has history %s, up to revision %d", name, newest.History,
			newest.Newest.Revision)
	case errors.Is(err, balsa.ErrArchiveEmpty):
		return nil
	case errors.Is(err, objstore.ErrUncreated):
		return nil
	case errors.Is(err, fs.ErrNotExist):
		err = fmt.Errorf("%w: mount the archive's directory, or create it", err)
	}
	return fmt.Errorf("the backup archive %s may have data: %w", name, err)
}

// headersOf returns an archive that reads only what is not encrypted, so that no choice depends on the keys.
func headersOf(a *node.Archive) *archive.Archive {
	headers := a.Objects()
	headers.Encrypt, headers.Decrypt = nil, nil
	return headers
}
