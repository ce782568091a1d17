// Command typecheck reports the type errors that packages and their tests have on other systems:
//
//	go run ./internal/dev/typecheck . hashicorp
//
// Its arguments are the directories of modules. It compiles nothing, and so takes seconds where go vet takes minutes
// for each system.
package main

import (
	"fmt"
	"os"
)

// platform is a value of GOOS and of GOARCH.
type platform struct{ os, arch string }

func (p platform) String() string { return p.os + "/" + p.arch }

// platforms differ from linux/amd64 in their system calls, and in the size of int.
var platforms = []platform{{"darwin", "arm64"}, {"windows", "amd64"}, {"linux", "386"}}

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: typecheck MODULE-DIRECTORY...")
		os.Exit(2)
	}
	exitCode := 0
	for _, module := range os.Args[1:] {
		for _, p := range platforms {
			if err := check(module, p); err != nil {
				fmt.Fprintf(os.Stderr, "%s does not compile for %v:\n%v\n", module, p, err)
				exitCode = 1
			}
		}
	}
	os.Exit(exitCode)
}
