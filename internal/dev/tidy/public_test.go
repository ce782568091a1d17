package tidy

import (
	"go/types"
	"path"
	"slices"
	"strings"
	"testing"
)

// publicPackages is all that users can import. The manual shows each of them, and the next release must keep them.
var publicPackages = []string{
	root, "admin", "balsaprom", "balsatest", "certs", "embed", "etcdtest", "hashicorp", "hashicorp/importer", "raft",
	"recording", "sim", "trace", "transport/memnet", "vfs", "vfs/memfs",
}

func TestPublicPackages(t *testing.T) {
	var dirs []string
	for _, p := range loadModule(t).packages(isImportable) {
		dirs = append(dirs, p.dir)
	}
	for module := range forEmbedders {
		src, err := load("../../../" + module)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range src.packages(isImportable) {
			dirs = append(dirs, path.Join(module, p.dir))
		}
	}
	slices.Sort(dirs)
	if !slices.Equal(dirs, publicPackages) {
		t.Errorf("the public packages are\n%v, and not\n%v: a new package starts under internal/", dirs, publicPackages)
	}
}

// isImportable excludes the packages of tests, which have only a package comment.
func isImportable(f *file) bool { return isPublic(f) && len(f.ast.Decls) > 0 }

// TestPublicSignatures: a user cannot name an internal type, and go doc shows nothing of it. So an exported name leads
// to one only through a public alias, whose comment has the definition: see TestGoDoc.
func TestPublicSignatures(t *testing.T) { expectNone(t, checkSignatures(t, loadModule(t))) }

func TestPublicSignaturesPlanted(t *testing.T) {
	src := loadPlanted(t, "signatures")
	expectPlanted(t, src, checkSignatures(t, src))
}

func checkSignatures(t *testing.T, src *source) (found []finding) {
	loader := newValueLoader(t, src)
	var exported []types.Object
	aliased := map[*types.TypeName]bool{}
	for _, p := range src.packages(isPublic) {
		scope := loader.load(p).Scope()
		for _, name := range scope.Names() {
			o := scope.Lookup(name)
			if !o.Exported() {
				continue
			}
			exported = append(exported, o)
			if named, ok := types.Unalias(o.Type()).(*types.Named); ok && isAlias(o) {
				aliased[named.Obj()] = true
			}
		}
	}
	for _, o := range exported {
		// go doc prints no type for a constant or a variable that is declared with a value.
		_, isConst := o.(*types.Const)
		_, isVar := o.(*types.Var)
		mayOmitAlias := isConst || isVar || isAlias(o)
		for _, part := range documentedParts(o) {
			at := part.Pos()
			if isInternal(part) {
				at = o.Pos()
			}
			isEntryField := o.Name() == "Entry" && o.Pkg().Path() == modulePath // its comment lists them: see ADR 53
			if isInternal(part) && !isAlias(o) && !isEntryField {
				found = append(found, src.at(at, "%s gets %s from an internal type: declare it here", o.Name(),
					part.Name()))
				continue
			}
			for _, name := range namesIn(part.Type()) {
				if isInternal(name) && !(mayOmitAlias && aliased[resolved(name)]) {
					found = append(found, src.at(at, "%s names the internal type %s: use a public alias", o.Name(),
						qualifiedName(name)))
				}
			}
		}
	}
	return found
}

// documentedParts returns the exported fields and methods of a type. Any other object is its own only part.
func documentedParts(o types.Object) (parts []types.Object) {
	if _, ok := o.(*types.TypeName); !ok {
		return []types.Object{o}
	}
	t := types.Unalias(o.Type())
	switch u := t.Underlying().(type) {
	case *types.Struct:
		for field := range u.Fields() {
			parts = append(parts, field)
		}
	case *types.Interface:
	default:
		parts = append(parts, types.NewVar(o.Pos(), o.Pkg(), o.Name(), u))
	}
	if !types.IsInterface(t) {
		t = types.NewPointer(t)
	}
	for method := range types.NewMethodSet(t).Methods() {
		parts = append(parts, method.Obj())
	}
	return slices.DeleteFunc(parts, func(part types.Object) bool { return !part.Exported() })
}

// namesIn returns the names of the types that t is written with.
func namesIn(t types.Type) (names []*types.TypeName) {
	var inner []types.Type
	switch t := t.(type) {
	case namedType:
		names, inner = []*types.TypeName{t.Obj()}, slices.Collect(t.TypeArgs().Types())
	case *types.Map:
		inner = []types.Type{t.Key(), t.Elem()}
	case containerType:
		inner = []types.Type{t.Elem()}
	case *types.Signature:
		inner = []types.Type{t.Params(), t.Results()}
		for parameter := range t.TypeParams().TypeParams() {
			inner = append(inner, parameter.Constraint())
		}
	case *types.Tuple:
		for v := range t.Variables() {
			inner = append(inner, v.Type())
		}
	case *types.Struct:
		for field := range t.Fields() {
			inner = append(inner, field.Type())
		}
	case *types.Interface:
		for method := range t.Methods() {
			inner = append(inner, method.Type())
		}
	}
	for _, t := range inner {
		names = append(names, namesIn(t)...)
	}
	return names
}

// namedType is a defined type or an alias.
type namedType interface {
	Obj() *types.TypeName
	TypeArgs() *types.TypeList
}

// containerType is a pointer, a slice, an array or a channel.
type containerType interface{ Elem() types.Type }

// resolved returns the name of the defined type that a name stands for.
func resolved(name *types.TypeName) *types.TypeName {
	if named, ok := types.Unalias(name.Type()).(*types.Named); ok {
		return named.Obj()
	}
	return name
}

func isAlias(o types.Object) bool {
	name, ok := o.(*types.TypeName)
	return ok && name.IsAlias()
}

func isInternal(o types.Object) bool {
	return o.Pkg() != nil && strings.HasPrefix(o.Pkg().Path(), modulePath+"/") &&
		slices.Contains(strings.Split(o.Pkg().Path(), "/"), "internal")
}
