// Command serverflags prints every flag that "balsa server" parses. The test of the site's search runs it, because
// that test's module does not have the server's dependencies.
package main

import (
	"fmt"

	"github.com/balsa-raft/balsa/internal/server/loader"
)

func main() {
	for _, flag := range loader.Flags() {
		fmt.Println("--" + flag.Name)
	}
}
