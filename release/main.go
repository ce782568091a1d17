// Command release makes the parts of a release that goreleaser does not. The script build, beside it, runs both.
//
//	release man ROOT DIR                        write the man pages into DIR
//	release notices ROOT FILE                   write the licenses of all linked modules into FILE
//	release image FILE VERSION DOCS BINARY...   write an OCI archive with one image for each Linux binary
//
// ROOT is the repository. DOCS is a directory whose files go into the image's /usr/share/doc/balsa.
package main

import (
	"errors"
	"fmt"
	"os"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 3 && args[0] == "man":
		return writeManPages(args[1], args[2])
	case len(args) == 3 && args[0] == "notices":
		return writeNotices(args[1], args[2])
	case len(args) >= 5 && args[0] == "image":
		return writeImage(args[1], args[2], args[3], args[4:])
	}
	return errors.New(`invalid arguments: run "make release", or see "go doc"`)
}
