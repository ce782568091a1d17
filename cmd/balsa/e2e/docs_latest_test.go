package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/server/loader"
)

// TestLatestManualCommandLines is TestPages for the manual of the latest release.
func TestLatestManualCommandLines(t *testing.T) {
	long.Test(t)
	t.Parallel()
	released.Report(t, released.CommandLines, rejectedCommandLines(t, released.LatestSource(t)))
}

var (
	// settingRow matches the name, the values and the default in a table of the settings page.
	settingRow = regexp.MustCompile("(?m)^\\| `(?:--)?([a-z0-9-]+)` \\|([^|]*)\\|([^|]*)\\|[^|]*\\|$")
	codeSpan   = regexp.MustCompile("`([^`]+)`")
)

// TestLatestManualSettings: each setting on the latest release's settings page is still a setting, and accepts the
// keywords and the default that the page shows. TestReleasedSettings covers the environment and the file.
func TestLatestManualSettings(t *testing.T) {
	long.Test(t)
	t.Parallel()
	page, err := os.ReadFile(filepath.Join(released.LatestSource(t), "docs/reference/settings.md"))
	noError(t, err)
	rows := settingRow.FindAllStringSubmatch(string(page), -1)
	t.Logf("%d settings", len(rows))
	if len(rows) < 50 {
		t.Fatalf("the page has only %d settings: correct settingRow", len(rows))
	}
	var breaks []string
	for _, row := range rows {
		name := row[1]
		if !loader.IsSetting(name) {
			breaks = append(breaks, name+" is no setting")
			continue
		}
		for _, value := range codeSpan.FindAllStringSubmatch(row[2]+row[3], -1) {
			flag := fmt.Sprintf("--%s=%s", name, value[1])
			if got := try(t, "", "config", "check", flag); got.code != cli.ExitOK {
				breaks = append(breaks, flag+": "+strings.TrimSpace(got.err))
			}
		}
	}
	released.Report(t, released.Settings, breaks)
}
