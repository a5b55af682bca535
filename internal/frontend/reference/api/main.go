// Command api writes the inputs of the site's API references into a directory: openapi.json, and
// a Markdown page in go/ for each Go package that applications use. Run it in the module's root.
package main

import (
	"cmp"
	"context"
	"fmt"
	"go/ast"
	"go/build"
	"go/doc"
	"go/doc/comment"
	"go/format"
	"go/parser"
	"go/printer"
	"go/token"
	"log"
	"net/http/httptest"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/ports/gateway"
)

const module = "github.com/coxswain-io/coxswain/"

var (
	forApplications = []string{"client", "client/admin", "client/otelcoxswain", "recipes", "recipes/grpcresolver", "server/servertest", "access", "health"}
	// The pages of these packages have only the types that the declarations of the others name.
	supporting = []string{"server", "session", "wire", "znode"}
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: api DIRECTORY")
	}
	g, spec := gateway.New(nil, nil), httptest.NewRecorder()
	g.ServeHTTP(spec, httptest.NewRequest("GET", "/v1/openapi.json", nil))
	g.Close(context.Background())
	check(os.MkdirAll(path.Join(os.Args[1], "go"), 0o755))
	check(os.WriteFile(path.Join(os.Args[1], "openapi.json"), spec.Body.Bytes(), 0o644))

	used := map[string]bool{}
	for _, dir := range slices.Concat(forApplications, supporting) {
		p := load(dir)
		if slices.Contains(supporting, dir) {
			p.Doc = "This package is part of the implementation. These are the types that the packages for applications refer to."
			p.Consts, p.Vars, p.Funcs, p.Examples = nil, nil, nil, nil
			p.Types = slices.DeleteFunc(p.Types, func(t *doc.Type) bool { return !used[p.Name+"."+t.Name] })
		}
		p.writePackage(dir)
		if slices.Contains(forApplications, dir) {
			for _, name := range qualified.FindAllString(p.declarations.String(), -1) {
				used[name] = true
			}
		}
		check(os.WriteFile(path.Join(os.Args[1], "go", p.Name+".md"), []byte(p.text.String()), 0o644))
	}
}

var qualified = regexp.MustCompile(`\b[a-z]+\.[A-Z]\w*`)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// page is the reference of one package.
type page struct {
	*doc.Package
	files              *token.FileSet
	text, declarations strings.Builder
}

func load(dir string) *page {
	found, err := build.ImportDir(dir, 0)
	check(err)
	p := &page{files: token.NewFileSet()}
	var files []*ast.File
	for _, name := range slices.Concat(found.GoFiles, found.XTestGoFiles) {
		file, err := parser.ParseFile(p.files, path.Join(dir, name), nil, parser.ParseComments)
		check(err)
		files = append(files, file)
	}
	p.Package, err = doc.NewFromFiles(p.files, files, module+dir)
	check(err)
	return p
}

func (p *page) writePackage(dir string) {
	fmt.Fprintf(&p.text, "# %s\n\n```go\nimport %q\n```\n", dir, p.ImportPath)
	p.writeComment(p.Doc, p.Examples)
	if len(p.Consts)+len(p.Vars) > 0 {
		p.text.WriteString("\n## Constants and variables\n")
	}
	p.writeValues(slices.Concat(p.Consts, p.Vars))
	p.writeFuncs("##", p.Funcs)
	for _, t := range p.Types {
		fmt.Fprintf(&p.text, "\n## %s {#%[1]s}\n", t.Name)
		p.writeAnchors(t.Name+".", members(t))
		p.declarations.WriteString(p.writeCode(t.Decl))
		p.writeComment(t.Doc, t.Examples)
		p.writeValues(slices.Concat(t.Consts, t.Vars))
		p.writeFuncs("###", slices.Concat(t.Funcs, t.Methods))
	}
}

// members returns the names of a struct's fields or an interface's methods.
func members(t *doc.Type) (names []string) {
	ast.Inspect(t.Decl.Specs[0].(*ast.TypeSpec).Type, func(n ast.Node) bool {
		field, ok := n.(*ast.Field)
		if ok {
			for _, name := range field.Names {
				names = append(names, name.Name)
			}
		}
		return !ok
	})
	return names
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
		p.declarations.WriteString(p.writeCode(v.Decl))
		p.writeComment(v.Doc, nil)
	}
}

func (p *page) writeFuncs(level string, funcs []*doc.Func) {
	for _, f := range funcs {
		receiver, _, _ := strings.Cut(strings.TrimPrefix(f.Recv, "*"), "[")
		fmt.Fprintf(&p.text, "\n%s %s {#%[2]s}\n", level, strings.TrimPrefix(receiver+"."+f.Name, "."))
		p.declarations.WriteString(p.writeCode(f.Decl))
		p.writeComment(f.Doc, f.Examples)
	}
}

func (p *page) writeCode(node any) string {
	var code strings.Builder
	check(format.Node(&code, p.files, node))
	kind := "go"
	if _, ok := node.(*ast.FuncDecl); ok {
		kind = "{.go .signature}" // wrapped rather than scrolled
	}
	fmt.Fprintf(&p.text, "\n```%s\n%s\n```\n", kind, &code)
	return code.String() + "\n"
}

func (p *page) writeComment(text string, examples []*doc.Example) {
	style := p.Printer()
	style.DocLinkURL = func(l *comment.DocLink) string {
		dir, ours := strings.CutPrefix(cmp.Or(l.ImportPath, p.ImportPath), module)
		switch {
		case !ours:
			return l.DefaultURL("https://pkg.go.dev")
		case !slices.Contains(forApplications, dir):
			return ""
		}
		return path.Base(dir) + ".html#" + strings.TrimPrefix(l.Recv+"."+l.Name, ".")
	}
	html := style.HTML(p.Parser().Parse(text))
	fmt.Fprintf(&p.text, "\n<div>\n%s</div>\n", strings.NewReplacer("<pre>", "<pre><code>", "</pre>", "</code></pre>").Replace(string(html)))
	for _, e := range examples {
		fmt.Fprintf(&p.text, "\nExample: %s\n", e.Doc)
		p.writeCode(&printer.CommentedNode{Node: e.Code, Comments: e.Comments})
	}
}
