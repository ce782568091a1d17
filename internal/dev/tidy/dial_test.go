package tidy

import (
	"go/ast"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestDialing: the library reaches peers only through Config.Network and Config.TLS. A connection that bypasses them
// works in every test over plain TCP, and fails for a program that shares a port or uses TLS.
func TestDialing(t *testing.T) { expectNone(t, checkDialing(loadModule(t))) }

func TestDialingPlanted(t *testing.T) {
	src := loadPlanted(t, "dialing")
	expectPlanted(t, src, checkDialing(src))
}

const (
	transportDir  = "internal/network/transport"
	transportPath = modulePath + "/" + transportDir
)

var (
	// ownSockets matches, by import path, the names that dial or listen without a Config.
	ownSockets = map[string]*regexp.Regexp{
		"net":         regexp.MustCompile(`^(Dial.*|Listen(|Config|TCP|UDP|Unix.*|IP|Packet|Multi.*))$`),
		"crypto/tls":  regexp.MustCompile(`^(Dial.*|Listen)$`),
		"net/http":    regexp.MustCompile(`^(Client|Transport|Default.*|Get|Head|Post.*|ListenAnd.*)$`),
		"net/rpc":     regexp.MustCompile(`^Dial`),
		transportPath: regexp.MustCompile(`^(Ask|ListenAt)$`),
	}
	// defaultNetwork lists the functions that implement the default for a Config without a Network, and the exported
	// ones that are documented to dial TCP.
	defaultNetwork = []string{
		transportDir + "/net.go:tcp", transportDir + "/net.go:network", transportDir + "/socket.go:ListenAt",
		"internal/node/process/listen.go:bind",
		transportDir + "/ask.go:Ask",
		"network.go:FindMember", "network.go:FindMemberByAddress",
		"internal/node/lookup.go:FindMember", "internal/node/lookup.go:FindMemberByAddress",
		"internal/network/endpoint/dial.go:Dial",
		"internal/node/process/rediscovery_proxy.go:isOwnIP", // a route lookup, which reaches no peer
	}
)

// libraryPackages returns the directories of the packages that a program links if it imports balsa and balsatest.
func libraryPackages(src *source) []string {
	dirs := []string{".", "balsatest"}
	for i := 0; i < len(dirs); i++ {
		for _, f := range filesOf(src, dirs[i]) {
			for _, spec := range f.ast.Imports {
				if dir, ok := strings.CutPrefix(importPath(spec), modulePath+"/"); ok && !slices.Contains(dirs, dir) {
					dirs = append(dirs, dir)
				}
			}
		}
	}
	return dirs
}

func checkDialing(src *source) (found []finding) {
	for _, dir := range libraryPackages(src) {
		for _, f := range filesOf(src, dir) {
			for _, decl := range f.ast.Decls {
				if fun, ok := decl.(*ast.FuncDecl); ok && slices.Contains(defaultNetwork, f.path+":"+fun.Name.Name) {
					continue
				}
				ast.Inspect(decl, func(n ast.Node) bool {
					if name := bypass(f, n); name != "" {
						found = append(found, src.at(n.Pos(),
							"%s bypasses Config.Network: use the transport, or config.FindMemberByAddress", name))
					}
					return true
				})
			}
		}
	}
	return found
}

// bypass returns the name by which n dials or listens without a Config, or "".
func bypass(f *file, n ast.Node) string {
	switch n := n.(type) {
	case *ast.CallExpr:
		if fun, ok := n.Fun.(*ast.Ident); ok {
			if slices.Contains([]string{"Ask", "ListenAt", "tcp"}, fun.Name) {
				return fun.Name
			}
		}
	case *ast.SelectorExpr:
		name, receiver := n.Sel.Name, lastName(n.X)
		for _, spec := range f.ast.Imports {
			local, banned := path.Base(importPath(spec)), ownSockets[importPath(spec)]
			if spec.Name != nil {
				local = spec.Name.Name
			}
			if x, ok := n.X.(*ast.Ident); ok && x.Name == local && banned != nil && banned.MatchString(name) {
				return local + "." + name
			}
		}
		// Without type information, only the receiver's name distinguishes the member's Config from an empty one,
		// which dials TCP.
		if slices.Contains([]string{"FindMember", "FindMemberByAddress"}, name) && receiver != "config" ||
			name == "Ask" && !slices.Contains([]string{"transport", "t", "m"}, receiver) {
			return name
		}
	}
	return ""
}

// lastName returns c for the expressions c and a.b.c, and "" for all others.
func lastName(x ast.Expr) string {
	switch x := x.(type) {
	case *ast.Ident:
		return x.Name
	case *ast.SelectorExpr:
		return x.Sel.Name
	}
	return ""
}
