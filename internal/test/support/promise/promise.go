package promise

import (
	"go/ast"
	"go/build"
	"go/doc"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Module is the prefix of this module's import paths.
const Module = "github.com/coxswain-io/coxswain/"

// Packages lists the directories of the packages for applications.
var Packages = []string{
	"client", "client/admin", "client/otelcoxswain", "recipes", "recipes/grpcresolver", "server/servertest", "access", "health",
}

// An API is the promise of one source tree.
type API struct {
	// Promised holds the declaration of each promised name.
	Promised map[string]*Declaration

	root     string
	loaded   map[string]bool         // by directory
	declared map[string]*Declaration // the exported names of the loaded packages
}

// A Declaration describes an exported name.
type Declaration struct {
	Uses  []string // the names from this module that its type or signature contains
	Alias bool     // it is a type alias

	unstable bool
	members  []string // a type's fields, methods and constants
}

// Load reads the promise of the module in the directory root.
func Load(root string) (*API, error) {
	a := &API{Promised: map[string]*Declaration{}, root: root, loaded: map[string]bool{}, declared: map[string]*Declaration{}}
	for _, dir := range Packages {
		if err := a.load(dir); err != nil {
			return nil, err
		}
	}
	var queue []string
	for name := range a.declared {
		if strings.Count(name, ".") == 1 {
			queue = append(queue, name)
		}
	}
	for i := 0; i < len(queue); i++ {
		name := queue[i]
		dir, _, _ := strings.Cut(name, ".")
		if err := a.load(dir); err != nil {
			return nil, err
		}
		if d := a.declared[name]; d != nil && !d.unstable && a.Promised[name] == nil {
			a.Promised[name] = d
			queue = append(append(queue, d.Uses...), d.members...)
		}
	}
	return a, nil
}

// Covers reports whether the promise applies to name. A name that the source does not export, such
// as one that was removed, is covered if its type is, or else if it is in one of [Packages].
func (a *API) Covers(name string) bool {
	for a.declared[name] == nil {
		i := strings.LastIndexByte(name, '.')
		if i < 0 {
			return slices.Contains(Packages, name)
		}
		name = name[:i]
	}
	return a.Promised[name] != nil
}

// Unstable returns the marked names, in order.
func (a *API) Unstable() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a.declared)), func(name string) bool { return !a.declared[name].unstable })
}

// Parse returns the documentation of the package in the directory dir below root, with its
// examples.
func Parse(files *token.FileSet, root, dir string) (*doc.Package, error) {
	p, _, err := parse(files, root, dir, true)
	return p, err
}

// parse also returns the directories of the packages from this module that dir imports, by name.
func parse(files *token.FileSet, root, dir string, examples bool) (_ *doc.Package, imports map[string]string, _ error) {
	found, err := build.ImportDir(filepath.Join(root, dir), 0)
	if err != nil {
		return nil, nil, err
	}
	names := found.GoFiles
	if examples {
		names = slices.Concat(names, found.XTestGoFiles)
	}
	var parsed []*ast.File
	imports = map[string]string{}
	for _, name := range names {
		file, err := parser.ParseFile(files, filepath.Join(root, dir, name), nil, parser.ParseComments)
		if err != nil {
			return nil, nil, err
		}
		parsed = append(parsed, file)
		for _, spec := range file.Imports {
			imported, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), Module)
			if ours && spec.Name != nil {
				imports[spec.Name.Name] = imported
			} else if ours {
				imports[path.Base(imported)] = imported
			}
		}
	}
	p, err := doc.NewFromFiles(files, parsed, Module+dir)
	return p, imports, err
}

func (a *API) load(dir string) error {
	if a.loaded[dir] {
		return nil
	}
	a.loaded[dir] = true
	p, imports, err := parse(token.NewFileSet(), a.root, dir, false)
	if err != nil {
		return err
	}
	r := reader{a.declared, dir, imports}
	r.values(slices.Concat(p.Consts, p.Vars))
	r.funcs(dir, p.Funcs)
	for _, t := range p.Types {
		r.readType(t)
	}
	return nil
}
