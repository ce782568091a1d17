package e2e

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/root"
	"github.com/balsa-raft/balsa/internal/dev/testkit/pages"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// call matches an invocation of this program in the documentation.
var call = regexp.MustCompile(`^(?:go run ./cmd/balsa|balsa) `)

// TestPages: the commands in the documentation exist, with their flags and their number of arguments.
func TestPages(t *testing.T) {
	proctest.RequireRepository(t)
	blocks, err := pages.Read("../../..")
	if err != nil {
		t.Fatal(err)
	}
	seen := 0
	for _, b := range blocks {
		if b.Language != "sh" {
			continue
		}
		for line := range strings.Lines(strings.ReplaceAll(b.Text, "\\\n", " ")) {
			if typed := call.FindString(line); typed != "" {
				seen++
				if err := checkTyped(strings.TrimPrefix(line, typed)); err != nil {
					t.Errorf("%s: %q: %v", b.At(), strings.TrimSpace(line), err)
				}
			}
		}
	}
	if seen < 10 {
		t.Errorf("the pages have %d commands only", seen)
	}
}

// checkTyped parses the arguments as the program does, but runs nothing. It does not handle quotes.
func checkTyped(line string) error {
	line, _, _ = strings.Cut(line, " #")
	line, _, _ = strings.Cut(line, " <") // a redirection is not an argument
	cmd, args, err := root.Command(clitest.NewApp(nil)).Find(strings.Fields(line))
	if err != nil {
		return err
	}
	if err := cmd.ParseFlags(args); err != nil {
		return err
	}
	return cmd.ValidateArgs(cmd.Flags().Args())
}

func TestPagesPlanted(t *testing.T) {
	for line, wrong := range map[string]bool{
		"members replace n3 http://10.0.0.3:2380   # a comment": false,
		"status --endpoints 127.0.0.1:2379":                     false,
		"status --endpoint 127.0.0.1:2379":                      true,
		"state":                                                 true,
		"members repair n3":                                     true,
		"members replace":                                       true,
	} {
		if err := checkTyped(line); (err != nil) != wrong {
			t.Errorf("%q: %v", line, err)
		}
	}
}

// TestReadmeUndo: the README's first example prints what it shows, on a new cluster.
func TestReadmeUndo(t *testing.T) {
	proctest.RequireRepository(t)
	blocks, err := pages.Read("../../..")
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(blocks, func(b pages.Block) bool {
		return b.Page == "README.md" && strings.Contains(b.Text, "$ balsa undo ")
	})
	if i < 0 {
		t.Fatal("the README shows no undo")
	}
	steps := strings.Split(blocks[i].Text, "$ balsa ")[1:]
	dev := startDev(t, t.TempDir(), 3, nil)
	for _, step := range steps {
		command, want, _ := strings.Cut(strings.TrimSuffix(step, "...\n"), "\n")
		got := try(t, "", append(strings.Fields(command), "--endpoints", dev.endpoints())...)
		if got.code != cli.ExitOK || !strings.HasPrefix(got.out, want) {
			t.Errorf("%s: %+v, want %q", command, got, want)
		}
	}
}
