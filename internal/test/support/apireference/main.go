// Command apireference writes the inputs of the site's API references into a directory: openapi.json,
// and a Markdown page in go/ for each Go package that applications use. Run it in the module's root.
package main

import (
	"cmp"
	"context"
	"fmt"
	"go/ast"
	"go/doc"
	"go/doc/comment"
	"go/format"
	"go/printer"
	"go/token"
	"log"
	"net/http/httptest"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/ports/gateway"
	"github.com/coxswain-io/coxswain/internal/test/support/promise"
)

// supporting lists the packages whose pages have only the types that the others' signatures lead to.
var supporting = []string{"server", "session", "wire", "znode"}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: api DIRECTORY")
	}
	g, spec := gateway.New(nil, nil), httptest.NewRecorder()
	g.ServeHTTP(spec, httptest.NewRequest("GET", "/v1/openapi.json", nil))
	g.Close(context.Background())
	check(os.MkdirAll(path.Join(os.Args[1], "go"), 0o755))
	check(os.WriteFile(path.Join(os.Args[1], "openapi.json"), spec.Body.Bytes(), 0o644))

	api, err := promise.Load(".")
	check(err)
	for _, dir := range slices.Concat(promise.Packages, supporting) {
		p := &page{api: api, dir: dir, files: token.NewFileSet()}
		p.Package, err = promise.Parse(p.files, ".", dir)
		check(err)
		if slices.Contains(supporting, dir) {
			p.Doc = "This package is part of the implementation. These are the types that the packages for applications refer to."
			p.Examples = nil
		}
		p.writePackage()
		check(os.WriteFile(path.Join(os.Args[1], "go", p.Name+".md"), []byte(p.text.String()), 0o644))
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// page is the reference of one package. It shows only the promised names.
type page struct {
	*doc.Package
	api   *promise.API
	dir   string
	files *token.FileSet
	text  strings.Builder
}

// omits reports whether the page leaves out a name of its package.
func (p *page) omits(name string) bool { return !p.api.Covers(p.dir + "." + name) }

func (p *page) writePackage() {
	fmt.Fprintf(&p.text, "# %s\n\n```go\nimport %q\n```\n", p.dir, p.ImportPath)
	p.writeComment(p.Doc, p.Examples)
	if values := p.promised(slices.Concat(p.Consts, p.Vars)); len(values) > 0 {
		p.text.WriteString("\n## Constants and variables\n")
		p.writeValues(values)
	}
	p.writeFuncs("##", p.Funcs)
	for _, t := range p.Types {
		if p.omits(t.Name) {
			continue
		}
		fmt.Fprintf(&p.text, "\n## %s {#%[1]s}\n", t.Name)
		var members []string
		if fields := promise.Fields(t); fields != nil {
			fields.List = slices.DeleteFunc(fields.List, func(f *ast.Field) bool { return f.Names != nil && p.omits(t.Name+"."+f.Names[0].Name) })
			for _, field := range fields.List {
				for _, name := range field.Names {
					members = append(members, name.Name)
				}
			}
		}
		p.writeAnchors(t.Name+".", members)
		p.writeCode(t.Decl)
		p.writeComment(t.Doc, t.Examples)
		p.writeValues(p.promised(slices.Concat(t.Consts, t.Vars)))
		p.writeFuncs("###", slices.Concat(t.Funcs, t.Methods))
	}
}

// promised removes from values the constants and variables that the page omits.
func (p *page) promised(values []*doc.Value) []*doc.Value {
	for _, v := range values {
		v.Names = slices.DeleteFunc(v.Names, p.omits)
		v.Decl.Specs = slices.DeleteFunc(v.Decl.Specs, func(s ast.Spec) bool { return p.omits(s.(*ast.ValueSpec).Names[0].Name) })
	}
	return slices.DeleteFunc(values, func(v *doc.Value) bool { return len(v.Names) == 0 })
}

func (p *page) writeAnchors(prefix string, names []string) {
	p.text.WriteString("\n<div>")
	for _, name := range names {
		if token.IsExported(name) {
			fmt.Fprintf(&p.text, `<span id="%s%s"></span>`, prefix, name)
		}
	}
	p.text.WriteString("</div>\n")
}

func (p *page) writeValues(values []*doc.Value) {
	for _, v := range values {
		p.writeAnchors("", v.Names)
		p.writeCode(v.Decl)
		p.writeComment(v.Doc, nil)
	}
}

func (p *page) writeFuncs(level string, funcs []*doc.Func) {
	for _, f := range funcs {
		receiver, _, _ := strings.Cut(strings.TrimPrefix(f.Recv, "*"), "[")
		name := strings.TrimPrefix(receiver+"."+f.Name, ".")
		if p.omits(name) {
			continue
		}
		fmt.Fprintf(&p.text, "\n%s %s {#%[2]s}\n", level, name)
		p.writeCode(f.Decl)
		p.writeComment(f.Doc, f.Examples)
	}
}

func (p *page) writeCode(node any) {
	var code strings.Builder
	check(format.Node(&code, p.files, node))
	kind := "go"
	if _, ok := node.(*ast.FuncDecl); ok {
		kind = "{.go .signature}" // wrapped rather than scrolled
	}
	fmt.Fprintf(&p.text, "\n```%s\n%s\n```\n", kind, &code)
}

func (p *page) writeComment(text string, examples []*doc.Example) {
	style := p.Printer()
	style.DocLinkURL = func(l *comment.DocLink) string {
		dir, ours := strings.CutPrefix(cmp.Or(l.ImportPath, p.ImportPath), promise.Module)
		name := strings.TrimPrefix(l.Recv+"."+l.Name, ".")
		switch {
		case !ours:
			return l.DefaultURL("https://pkg.go.dev")
		case !slices.Contains(promise.Packages, dir), !p.api.Covers(dir + "." + name):
			return ""
		}
		return path.Base(dir) + ".html#" + name
	}
	html := style.HTML(p.Parser().Parse(text))
	fmt.Fprintf(&p.text, "\n<div>\n%s</div>\n", strings.NewReplacer("<pre>", "<pre><code>", "</pre>", "</code></pre>").Replace(string(html)))
	for _, e := range examples {
		fmt.Fprintf(&p.text, "\nExample: %s\n", e.Doc)
		p.writeCode(&printer.CommentedNode{Node: e.Code, Comments: e.Comments})
	}
}
