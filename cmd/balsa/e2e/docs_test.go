package e2e

import (
	"fmt"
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

// TestPages: the commands in the documentation exist, with their flags and their number of arguments.
func TestPages(t *testing.T) {
	for _, rejected := range rejectedCommandLines(t, proctest.Repository(t)) {
		t.Error(rejected)
	}
}

// rejectedCommandLines returns each call of this program in the code blocks of the pages in dir that it rejects.
func rejectedCommandLines(t *testing.T, dir string) (rejected []string) {
	t.Helper()
	blocks, err := pages.Read(dir)
	noError(t, err)
	seen := 0
	for _, b := range blocks {
		if b.Language != "sh" && b.Language != "text" {
			continue
		}
		for _, args := range calls(b.Text) {
			seen++
			if err := checkTyped(args); err != nil {
				rejected = append(rejected, fmt.Sprintf("%s: balsa %s: %v", b.At(), strings.Join(args, " "), err))
			}
		}
	}
	t.Logf("%d command lines", seen)
	if seen < 100 {
		t.Errorf("the pages have only %d command lines: correct the pattern call", seen)
	}
	return rejected
}

var (
	// call matches this program where a shell, sudo, kubectl or docker runs it, or a help text shows it.
	call = regexp.MustCompile(
		`(?m)(?:^ *|\$ |\$\(|:  +|&& |\| |-- |sudo (?:-u \w+ )?|compose .* exec \w+ |go run \./cmd/)balsa ([^&|;)\n]*)`)
	continuation = regexp.MustCompile(` *\\\n *`)
	// afterCall matches the start of a comment, a redirection, or the explanation in a help text.
	afterCall = regexp.MustCompile(` [ #<>].*`)
	shellWord = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|\S)+`)
)

// calls returns the arguments of each call of this program in a code block.
func calls(block string) (all [][]string) {
	for _, found := range call.FindAllStringSubmatch(continuation.ReplaceAllString(block, " "), -1) {
		args := shellWord.FindAllString(afterCall.ReplaceAllString(found[1], ""), -1)
		for i, word := range args {
			args[i] = strings.Trim(word, `"'`)
		}
		all = append(all, args)
	}
	return all
}

func TestCalls(t *testing.T) {
	for block, want := range map[string]string{
		"    balsa a \\\n      --b   # c\n$ balsa d >f\nOK\n": `[["a" "--b"] ["d"]]`,
		"sudo -u balsa balsa a && balsa b | less\n":           `[["a"] ["b"]]`,
		"kubectl exec balsa-0 -c balsa -- balsa a \"b c\"\n":  `[["a" "b c"]]`,
		"1. On a host:  balsa a    explanation\n":             `[["a"]]`,
		"helm install balsa chart\nchown balsa dir\n":         `[]`,
	} {
		if got := fmt.Sprintf("%q", calls(block)); got != want {
			t.Errorf("%q has the calls %s, want %s", block, got, want)
		}
	}
}

// checkTyped parses the arguments as the program does, but runs nothing.
func checkTyped(typed []string) error {
	cmd, args, err := root.Command(clitest.NewApp(nil)).Find(typed)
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
		"members replace n3 http://10.0.0.3:2380": false,
		"status --endpoints 127.0.0.1:2379":       false,
		"status --endpoint 127.0.0.1:2379":        true,
		"state":                                   true,
		"members repair n3":                       true,
		"members replace":                         true,
	} {
		if err := checkTyped(strings.Fields(line)); (err != nil) != wrong {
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
