package pages

import (
	"bytes"
	"context"
	"fmt"
	"go/ast"
	"go/doc/comment"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	_ "github.com/balsa-raft/balsa/sim" // so that go test runs this again when what the programs import has changed
)

const root = "../../../.."

// runTimeout is how long a program may take. On an idle host it takes a few seconds.
const runTimeout = 4 * time.Minute

// tutorial is the page whose state machine the other pages use. They say so by linking to it.
const tutorial = "docs/start/library.md"

// readme is the only page that shows statements instead of a file. readmeProgram completes them.
const (
	readme        = "README.md"
	readmeProgram = `package main

import (
	"context"
	"fmt"
	"log"

	"github.com/balsa-raft/balsa"
)

func main() {
	ctx := context.Background()
%s}
`
)

// program is what a reader copies into one directory: a file with main or with tests, and the files that it needs.
type program struct {
	file   Block
	isTest bool
	shared []Block
}

// programs returns the Go programs on the pages in dir. A file with neither main nor tests is shared by the programs
// of its page. The tutorial's files are also shared by the programs of pages that link to it.
func programs(t *testing.T, dir string) (all []program) {
	t.Helper()
	blocks, err := Read(dir)
	if err != nil {
		t.Fatal(err)
	}
	shared := map[string][]Block{} // by page
	for _, b := range blocks {
		switch {
		case b.Language != "go":
		case b.Page == readme:
			b.Text = fmt.Sprintf(readmeProgram, b.Text)
			all = append(all, program{file: b})
		case !strings.HasPrefix(b.Text, "package main\n"):
			t.Errorf("%s: not a complete file: it must begin with \"package main\"", b.At())
		case strings.Contains(b.Text, "\nfunc main() {"):
			all = append(all, program{file: b})
		case strings.Contains(b.Text, "\nfunc Test"):
			all = append(all, program{file: b, isTest: true})
		default:
			shared[b.Page] = append(shared[b.Page], b)
		}
	}
	unused := maps.Clone(shared)
	for i, p := range all {
		delete(unused, p.file.Page)
		all[i].shared = shared[p.file.Page]
		if p.file.Page == readme || usesTutorial(t, filepath.Join(dir, p.file.Page)) {
			all[i].shared = slices.Concat(shared[tutorial], all[i].shared)
		}
	}
	for _, files := range unused {
		t.Errorf("%s: no program on the page uses this file", files[0].At())
	}
	if len(all) == 0 {
		t.Fatal("the pages show no program")
	}
	return all
}

// usesTutorial reports whether a how-to page of the library links to the tutorial.
func usesTutorial(t *testing.T, page string) bool {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	return bytes.Contains(text, []byte("(../"+strings.TrimPrefix(tutorial, "docs/")))
}

// TestPrograms: the Go programs on the pages compile as they are, print what their comments say, and pass their
// tests.
func TestPrograms(t *testing.T) {
	long.Test(t)
	for _, p := range programs(t, root) {
		t.Run(p.file.Page, func(t *testing.T) {
			t.Parallel()
			if err := p.check(t); err != nil {
				t.Errorf("%s: %v", p.file.At(), err)
			}
		})
	}
}

// check builds the program with the current library, and runs it.
func (p program) check(t *testing.T) error {
	dir := t.TempDir()
	var files []string
	for i, b := range p.shared {
		files = append(files, write(t, dir, fmt.Sprintf("shared%d.go", i), b.Text))
	}
	if p.isTest {
		files = append(files, write(t, dir, "main_test.go", p.file.Text))
		out, err := run(root, "go", append([]string{"test", "-v"}, files...)...)
		if err != nil || !strings.Contains(out, "--- PASS: ") {
			return fmt.Errorf("%v\n%s", err, out)
		}
		return nil
	}
	files = append(files, write(t, dir, "main.go", onLoopback(t, p.file)))
	binary := filepath.Join(dir, "program")
	build := []string{"build", "-ldflags=-s -w", "-o", binary}
	if _, err := run(root, "go", append(build, files...)...); err != nil {
		return err
	}
	for i, want := range expectedOutput(t, p.file) {
		got, err := run(dir, binary)
		if err != nil || got != want {
			return fmt.Errorf("start %d has printed %q, and its comments say %q: %v", i+1, got, want, err)
		}
	}
	return nil
}

var (
	printsComment = regexp.MustCompile(`(?m)// prints (.*)$`)
	anyAddress    = regexp.MustCompile(`"[^" ]*:[0-9]+"`)
	loopbackHost  = regexp.MustCompile(`^"(http://)?127\.0\.0\.1:`)
)

// expectedOutput returns what a program prints at its first start, at its second, and so on. Its comments specify that,
// as in "prints 1", or "prints 1, the next time 2".
func expectedOutput(t *testing.T, b Block) (starts []string) {
	t.Helper()
	comments := printsComment.FindAllStringSubmatch(b.Text, -1)
	if len(comments) == 0 {
		t.Fatalf("%s: no comment says what the program prints", b.At())
	}
	for more := true; more; {
		more = false
		printed := ""
		for _, c := range comments {
			times := strings.Split(c[1], ", the next time ")
			printed += times[min(len(starts), len(times)-1)] + "\n"
			more = more || len(times) > len(starts)+1
		}
		starts = append(starts, printed)
	}
	return starts
}

// onLoopback returns the program with free addresses. Because the program is run, it may name only local addresses.
func onLoopback(t *testing.T, b Block) string {
	t.Helper()
	return anyAddress.ReplaceAllStringFunc(b.Text, func(address string) string {
		if !loopbackHost.MatchString(address) {
			t.Fatalf("%s: %s is not an address of this machine, 127.0.0.1:PORT", b.At(), address)
		}
		return fmt.Sprintf("%q", loopbackHost.FindStringSubmatch(address)[1]+loopback.Address(t))
	})
}

func write(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// run runs a program in dir, and returns what it has written to its standard output. The error has the rest.
func run(dir, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), runTimeout)
	defer cancel()
	c := exec.CommandContext(ctx, name, args...)
	c.Dir = dir
	var out, log bytes.Buffer
	c.Stdout, c.Stderr = &out, &log
	if err := c.Run(); err != nil {
		return out.String(), fmt.Errorf("%s: %w\n%s", filepath.Base(name), err, &log)
	}
	return out.String(), nil
}

// TestPackageComment: the code in the package comment of balsa is from its example, which compiles and runs.
func TestPackageComment(t *testing.T) {
	example, err := os.ReadFile(filepath.Join(root, "example_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, "doc.go"), nil,
		parser.ParseComments|parser.PackageClauseOnly)
	if err != nil {
		t.Fatal(err)
	}
	shown := codeOf(file)
	if len(shown) != 1 {
		t.Fatalf("doc.go has %d code blocks, want 1", len(shown))
	}
	for line := range strings.Lines(shown[0]) {
		if !strings.Contains(string(example), strings.Join(strings.Fields(line), " ")) {
			t.Errorf("doc.go shows %q, which example_test.go lacks", line)
		}
	}
}

// codeOf returns the code in the package comment of a file.
func codeOf(file *ast.File) (all []string) {
	for _, block := range new(comment.Parser).Parse(file.Doc.Text()).Content {
		if code, ok := block.(*comment.Code); ok {
			all = append(all, code.Text)
		}
	}
	return all
}

// TestParsePlanted: if a test would silently skip a block of code, that is an error.
func TestParsePlanted(t *testing.T) {
	for text, want := range map[string]string{
		"a\n```go\nx\n```\n## b\n```sh\ny\n```\n": "[{p 3  go x\n} {p 7 b sh y\n}] <nil>",
		"```\nx\n```\n": `[] p:1: the code is of the language "", and must be of one of ["go" ` +
			`"sh" "text" "json" "yaml" "ini" "mermaid"]`,
		"```golang\nx\n```\n": `[] p:1: the code is of the language "golang", and must be of one of ` +
			`["go" "sh" "text" "json" "yaml" "ini" "mermaid"]`,
		"a\n```go\nx\n": "[] p:3: the code has no end",
	} {
		blocks, err := parse("p", text)
		if got := fmt.Sprintf("%v %v", blocks, err); got != want {
			t.Errorf("%q is %s, want %s", text, got, want)
		}
	}
}
