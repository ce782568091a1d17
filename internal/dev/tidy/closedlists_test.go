package tidy

import (
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// Each file of a member directory needs its own rules for corruption, replacement and rollback, and must stay readable
// permanently. So these lists do not grow.
var (
	closedEntries = strings.Fields(`
		alone applied-plan archive-origin auto-restore backup-policy balsa-facts balsa-facts.copy balsa-release
		client-snapshot.tmp copies corrupt discarding downgrade epoch fenced founders history host identity lock mirror
		new-history offers origin original peer-key placeholder-stamp promise proxied removed replacing restored-files
		revision-ages served session-results single snap snapshots stopped store timeline token-keys wal wal-summary`)
	// closedOtherNames are the rest of datadir's names.go: temporary entries, those at other levels, and fragments.
	closedOtherNames = strings.Fields(`
		* .copy / /ckpt-* /db /placeholder /snap-* /store-* [0-9a-f] ffffffffffffffff-0000000000000000.wal fixtures
		lost+found member member-dir member.pre-balsa move-to-member placeholder.wal probe recovery.tmp replaced-
		restore.tmp wal-`)
	// OG3 describes its own file, and so cannot be written atomically as a field of another.
	closedMagics = strings.Fields(`
		AL1 BP1 EP1 FA1 FC1 FE1 FL1 FO1 HI1 ID1 ID2 MG1 OG1 OG2 OG3 OR1 OW1 PK1 PR1 PS1 RA1 REC RL1 RM1 RP1 SR1 ST1 SU1
		SV1 TK1 TL1`)
)

const addAField = "add a field to Facts, in package datadir, instead"

// TestClosedLists: a new fact is a field, and never a new file or magic.
func TestClosedLists(t *testing.T) {
	var entries []string
	for _, e := range datadir.Table() {
		entries = append(entries, e.Name)
		if !slices.Contains(closedEntries, e.Name) {
			t.Errorf("%s is a new entry of a member directory: %s", e.Name, addAField)
		}
	}
	for _, name := range closedEntries {
		if !slices.Contains(entries, name) {
			t.Errorf("datadir's table must keep %s, or a released file outlives its member", name)
		}
	}
	src, magic := loadModule(t), regexp.MustCompile(`^BALSA([A-Z0-9]{3})$`)
	for _, f := range src.files {
		if f.test {
			continue
		}
		for n := range ast.Preorder(f.ast) {
			literal, ok := n.(*ast.BasicLit)
			if !ok || literal.Kind != token.STRING {
				continue
			}
			text, _ := strconv.Unquote(literal.Value)
			m := magic.FindStringSubmatch(text)
			isNewName := f.path == "internal/lifecycle/datadir/names.go" &&
				!slices.Contains(closedEntries, text) && !slices.Contains(closedOtherNames, text)
			if isNewName || m != nil && !slices.Contains(closedMagics, m[1]) {
				t.Errorf("%v", src.at(literal.Pos(), "%s is a new name or magic: %s", literal.Value, addAField))
			}
		}
	}
}
