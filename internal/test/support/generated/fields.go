package generated

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"
)

// A Field is a field of a JSON object.
type Field struct {
	Name        string
	Type        reflect.Type
	Optional    bool
	Description string // in Markdown
}

// Source reads the comments of struct fields from the module's source.
type Source struct {
	t        *testing.T
	root     string
	packages map[string]map[string]*ast.StructType // by import path and type name
}

// NewSource returns a Source for the module whose root is the directory root.
func NewSource(t *testing.T, root string) *Source {
	return &Source{t, root, map[string]map[string]*ast.StructType{}}
}

// Structs returns the struct types that a package and its tests declare, by name.
func (s *Source) Structs(importPath string) map[string]*ast.StructType {
	if structs, ok := s.packages[importPath]; ok {
		return structs
	}
	dir := filepath.Join(s.root, strings.TrimPrefix(strings.TrimSuffix(importPath, "_test"), "github.com/coxswain-io/coxswain"))
	entries, err := os.ReadDir(dir)
	if err != nil {
		s.t.Fatal(err)
	}
	structs := map[string]*ast.StructType{}
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) != ".go" {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, entry.Name()), nil, parser.ParseComments)
		if err != nil {
			s.t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if spec, ok := n.(*ast.TypeSpec); ok {
				if fields, ok := spec.Type.(*ast.StructType); ok {
					structs[spec.Name.Name] = fields
				}
			}
			_, isFunc := n.(*ast.FuncDecl)
			return !isFunc
		})
	}
	s.packages[importPath] = structs
	return structs
}

// Fields returns the JSON fields of a struct type, including those of embedded structs. The test
// fails if a field has no comment.
//
// A field's description is its line comment, or else its doc comment without the field's name.
// The line comment of an embedded struct is appended to the description of each of its fields.
func (s *Source) Fields(typ reflect.Type) (fields []Field) {
	var declarations []*ast.Field // by field index
	for _, d := range s.Structs(typ.PkgPath())[typ.Name()].Fields.List {
		for range max(1, len(d.Names)) {
			declarations = append(declarations, d)
		}
	}
	for i, d := range declarations {
		f := typ.Field(i)
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		comment := strings.TrimSpace(d.Comment.Text())
		switch {
		case f.Anonymous:
			for _, inner := range s.Fields(Object(f.Type)) {
				inner.Optional = inner.Optional || f.Type.Kind() == reflect.Pointer
				if comment != "" {
					inner.Description += "; " + comment
				}
				fields = append(fields, inner)
			}
		case f.IsExported() && name != "-":
			if comment == "" {
				comment = fromDocComment(typ, f.Name, d.Doc.Text())
			}
			if comment == "" {
				s.t.Errorf("%v.%s needs a comment, from which the manual describes the field", typ, f.Name)
			}
			fields = append(fields, Field{name, f.Type, strings.HasPrefix(options, "omit"), comment})
		}
	}
	return fields
}

// goName matches the words that may name a field. It leaves out acronyms such as ID.
var goName = regexp.MustCompile(`\b([A-Z][a-z]\w*|nil)\b`)

// fromDocComment rewrites a field's doc comment in the terms of JSON.
func fromDocComment(typ reflect.Type, name, comment string) string {
	text := strings.Join(strings.Fields(comment), " ")
	text = regexp.MustCompile(`^`+name+` (is |are |holds )?`).ReplaceAllString(text, "")
	return goName.ReplaceAllStringFunc(strings.TrimSuffix(text, "."), func(word string) string {
		if word == "nil" {
			return "absent"
		}
		if f, ok := typ.FieldByName(word); ok && f.Tag.Get("json") != "" {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			return "`" + name + "`"
		}
		return word
	})
}

// Object returns the struct type that typ is, points to or holds as elements. It returns nil if
// there is none, or if JSON does not encode that type as an object.
func Object(typ reflect.Type) reflect.Type {
	switch kind := typ.Kind(); {
	case kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map:
		return Object(typ.Elem())
	case kind == reflect.Struct && typ != reflect.TypeFor[time.Time]():
		return typ
	}
	return nil
}
