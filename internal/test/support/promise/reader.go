package promise

import (
	"go/ast"
	"go/doc"
	"slices"
	"strings"
)

// A reader records the declarations of one package. Its methods return the names that they record.
type reader struct {
	declared map[string]*Declaration
	dir      string
	imports  map[string]string // directories by package name
}

func (r reader) declare(name, comment string, signature ast.Expr) string {
	r.declared[name] = &Declaration{Uses: r.uses(signature), unstable: strings.Contains(comment, "\n\nUnstable:")}
	return name
}

// uses returns the exported names from this module in signature, which may be nil.
func (r reader) uses(signature ast.Expr) (names []string) {
	if signature == nil {
		return nil
	}
	ast.Inspect(signature, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			if qualifier, ok := n.X.(*ast.Ident); ok && r.imports[qualifier.Name] != "" {
				names = append(names, r.imports[qualifier.Name]+"."+n.Sel.Name)
			}
			return false
		case *ast.Ident:
			if n.IsExported() {
				names = append(names, r.dir+"."+n.Name)
			}
		}
		return true
	})
	return names
}

func (r reader) values(values []*doc.Value) (names []string) {
	for _, v := range values {
		for _, spec := range v.Decl.Specs {
			spec := spec.(*ast.ValueSpec)
			for _, name := range spec.Names {
				if name.IsExported() {
					names = append(names, r.declare(r.dir+"."+name.Name, v.Doc+spec.Doc.Text(), spec.Type))
				}
			}
		}
	}
	return names
}

func (r reader) funcs(owner string, funcs []*doc.Func) (names []string) {
	for _, f := range funcs {
		names = append(names, r.declare(owner+"."+f.Name, f.Doc, f.Decl.Type))
	}
	return names
}

func (r reader) readType(t *doc.Type) {
	name, spec := r.dir+"."+t.Name, t.Decl.Specs[0].(*ast.TypeSpec)
	d := r.declared[r.declare(name, t.Doc, nil)]
	d.Alias = spec.Assign.IsValid()
	d.members = slices.Concat(r.values(t.Consts), r.funcs(name, t.Methods))
	r.values(t.Vars)
	r.funcs(r.dir, t.Funcs)
	fields := Fields(t)
	if fields == nil {
		d.Uses = r.uses(spec.Type)
		return
	}
	for _, field := range fields.List {
		if field.Names == nil { // embedded
			d.Uses = append(d.Uses, r.uses(field.Type)...)
		}
		for _, member := range field.Names {
			d.members = append(d.members, r.declare(name+"."+member.Name, field.Doc.Text(), field.Type))
		}
	}
}

// Fields returns the fields of a struct or the methods of an interface, and nil for other types.
func Fields(t *doc.Type) *ast.FieldList {
	switch t := t.Decl.Specs[0].(*ast.TypeSpec).Type.(type) {
	case *ast.StructType:
		return t.Fields
	case *ast.InterfaceType:
		return t.Methods
	}
	return nil
}
