// Package archives reads the archive of a continuous backup for the commands: it opens, lists and verifies one, and
// tells a restore or a recovery what the archive has. Package internal/archive has the format.
package archives

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/archive/archiveurl"
	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/offline"
)

// warningInterval is the least time between two warnings of a failed request.
const warningInterval = 10 * time.Second

// Open opens the archive at a URL. It warns of failed requests, because a command keeps retrying them for minutes.
func Open(env offline.Env, url, identity string) (*node.Archive, error) {
	if info, err := os.Stat(url); err == nil && !info.IsDir() {
		return nil, badinput.Errorf(`%s is a file, not an archive: pass the --backup-url of the servers, or check a `+
			`snapshot with "snapshot status"`, url)
	}
	var mu sync.Mutex
	var warnedAt time.Time
	warn := func(err error) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(warnedAt) >= warningInterval {
			warnedAt = time.Now()
			env.Warnf("%v; retrying", err)
		}
	}
	options := archiveurl.Options{IdentityFile: identity, Failed: warn, Dial: env.Host.SimulatedDial()}
	archive, err := archiveurl.Open(url, options)
	if err != nil {
		return nil, badinput.Errorf("%w", err)
	}
	return archive, nil
}

// Explain adds command-line advice to a library error.
func Explain(program string, err error) error {
	switch {
	case errors.Is(err, balsa.ErrArchiveEncrypted):
		return badinput.Errorf("%w: set --identity to a file with the private key of one of --backup-recipients", err)
	case errors.Is(err, balsa.ErrAmbiguousHistory):
		name := remedy.Do(remedy.NameHistory, "pass its ID as --history")
		return badinput.Errorf(`%w; %w, or make it current with "%s backup promote"`, err, name.Err(), program)
	case errors.Is(err, balsa.ErrNotArchived):
		return fmt.Errorf(`%w; "%s backup list" shows the restorable ranges`, err, program)
	case errors.Is(err, balsa.ErrArchiveEmpty):
		return fmt.Errorf("%w: pass the --backup-url of the servers", err)
	}
	return err
}

// ChooseForRestore returns the history that a restore takes. It rejects an application's archive.
func ChooseForRestore(ctx context.Context, from *node.Archive, restorer archive.Restorer) (archive.Choice, error) {
	chosen, err := from.Objects().Choose(ctx, restorer)
	return chosen, rejectApplications(ctx, from, chosen, err)
}
