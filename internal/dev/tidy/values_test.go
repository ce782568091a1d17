package tidy

import (
	"errors"
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"
)

// values maps the names of constants and options, such as host.inboxBytesMax and raft.Config.AppendBytesMax, to their
// values or defaults in the code. A name without a constant value has a nil Value.
type values map[string]value

type value struct {
	constant.Value
	duration bool // in nanoseconds
}

func (v value) String() string {
	if n, exact := constant.Int64Val(v.Value); v.duration && exact {
		return time.Duration(n).String()
	}
	return v.ExactString()
}

// unlimited lists the packages whose values are not collected: their state lasts only as long as a command or a test.
var unlimited = []string{"balsatest", "cmd/...", "internal/dev/...", "internal/page/...", "internal/sim/...", "sim"}

// moduleValues caches the result of loadValues.
var moduleValues values

// loadValues type-checks the packages that make up a member. Of their imports from outside the module, it loads only
// those that the pure packages import too. No constant depends on more, and the rest would have to be built first.
func loadValues(t *testing.T) values {
	t.Helper()
	if moduleValues != nil {
		return moduleValues
	}
	src := loadModule(t)
	v := newValueLoader(t, src)
	for _, p := range src.packages(notTest) {
		if !slices.ContainsFunc(unlimited, func(row string) bool { return inTree(p.dir, row) }) {
			v.load(p)
		}
	}
	for name, val := range maps.Clone(v.values) { // package node fills in the defaults of balsa.Config
		if field, ok := strings.CutPrefix(name, "node.Config."); ok {
			v.values["balsa.Config."+field] = val
		}
	}
	moduleValues = v.values
	return moduleValues
}

// valueLoader is an importer that collects the values of the packages that it checks.
type valueLoader struct {
	src     *source
	outside types.Importer
	checked map[string]*types.Package
	values  values
}

func newValueLoader(t *testing.T, src *source) *valueLoader {
	return &valueLoader{src: src, outside: exports(t, src.fset), checked: map[string]*types.Package{}, values: values{}}
}

func (v *valueLoader) Import(name string) (*types.Package, error) {
	if !isOrIsBelow(name, modulePath) {
		return v.outside.Import(name)
	}
	dir := path.Clean("./" + strings.TrimPrefix(name, modulePath))
	if files := filesOf(v.src, dir); len(files) > 0 {
		return v.load(pkg{dir, files}), nil
	}
	return nil, errors.New("there is no package " + name)
}

func (v *valueLoader) load(p pkg) *types.Package {
	if checked := v.checked[p.dir]; checked != nil {
		return checked
	}
	var trees []*ast.File
	for _, f := range p.files {
		trees = append(trees, f.ast)
	}
	info := &types.Info{
		Types:      map[ast.Expr]types.TypeAndValue{},
		Selections: map[*ast.SelectorExpr]*types.Selection{},
	}
	config := types.Config{Importer: v, Error: func(error) {}} // each use of a package that is not loaded is an error
	checked, _ := config.Check(path.Join(modulePath, p.dir), v.src.fset, trees, info)
	v.checked[p.dir] = checked
	for _, name := range checked.Scope().Names() {
		v.addObject(checked.Scope().Lookup(name))
	}
	for _, tree := range trees {
		ast.Inspect(tree, func(n ast.Node) bool {
			if field, value := defaultOf(n); field != nil {
				v.addDefault(info, field, info.Types[value])
			}
			if spec, ok := n.(*ast.ValueSpec); ok && len(spec.Names) == 1 && len(spec.Values) == 1 {
				v.addFields(info, checked.Name()+"."+spec.Names[0].Name, spec.Values[0])
			}
			return true
		})
	}
	return checked
}

// addObject adds a constant, or a type's fields, which get their values later.
func (v *valueLoader) addObject(o types.Object) {
	name := o.Pkg().Name() + "." + o.Name()
	if c, ok := o.(*types.Const); ok {
		v.values[name] = value{c.Val(), isDuration(c.Type())}
		return
	}
	v.values[name] = value{}
	if s, ok := o.Type().Underlying().(*types.Struct); ok {
		for field := range s.Fields() {
			if name := name + "." + field.Name(); v.values[name].Value == nil {
				v.values[name] = value{}
			}
		}
	}
}

// addDefault adds the default of an option, if it is a constant.
func (v *valueLoader) addDefault(info *types.Info, field *ast.SelectorExpr, set types.TypeAndValue) {
	selection := info.Selections[field]
	if selection == nil || set.Value == nil {
		return
	}
	of := selection.Recv()
	if pointer, ok := of.(*types.Pointer); ok {
		of = pointer.Elem()
	}
	if named, ok := of.(*types.Named); ok {
		name := named.Obj().Pkg().Name() + "." + named.Obj().Name() + "." + field.Sel.Name
		v.values[name] = value{set.Value, isDuration(selection.Type())}
	}
}

// addFields adds the constants of a variable that is declared as T{field: constant}.
func (v *valueLoader) addFields(info *types.Info, name string, declared ast.Expr) {
	literal, ok := declared.(*ast.CompositeLit)
	if !ok {
		return
	}
	for _, element := range literal.Elts {
		pair, ok := element.(*ast.KeyValueExpr)
		if !ok {
			continue
		}
		if key, ok := pair.Key.(*ast.Ident); ok && info.Types[pair.Value].Value != nil {
			v.values[name+"."+key.Name] = value{info.Types[pair.Value].Value, isDuration(info.TypeOf(pair.Value))}
		}
	}
}

func isDuration(t types.Type) bool {
	named, ok := t.(*types.Named)
	return ok && named.Obj().Name() == "Duration"
}

// defaultOf recognises the two ways in which an option gets its default:
//
//	setDefault(&c.Field, value)
//	if c.Field == 0 { c.Field = value }
func defaultOf(n ast.Node) (field *ast.SelectorExpr, value ast.Expr) {
	switch n := n.(type) {
	case *ast.CallExpr:
		if f, ok := n.Fun.(*ast.Ident); ok && f.Name == "setDefault" && len(n.Args) == 2 {
			if address, ok := n.Args[0].(*ast.UnaryExpr); ok {
				field, _ = address.X.(*ast.SelectorExpr)
			}
			return field, n.Args[1]
		}
	case *ast.IfStmt:
		cond, ok := n.Cond.(*ast.BinaryExpr)
		if !ok || cond.Op != token.EQL || len(n.Body.List) != 1 {
			return nil, nil
		}
		asked, ok := cond.X.(*ast.SelectorExpr)
		set, isSet := n.Body.List[0].(*ast.AssignStmt)
		if !ok || !isSet || len(set.Lhs) != 1 || len(set.Rhs) != 1 {
			return nil, nil
		}
		if field, ok := set.Lhs[0].(*ast.SelectorExpr); ok && field.Sel.Name == asked.Sel.Name {
			return field, set.Rhs[0]
		}
	}
	return nil, nil
}
