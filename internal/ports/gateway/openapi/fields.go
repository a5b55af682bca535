package openapi

import (
	"reflect"
	"strings"
	"sync"
)

// Field is a struct field as encoding/json sees it.
type Field struct {
	Name string
	Type reflect.Type
	Rule string // the "api" tag: "required", "nonnull" or "guard" (never null or empty)

	omitted bool // may be missing from encoded output
}

var fieldsByType sync.Map // every member of a request body needs the fields of its object

// Fields returns the fields of a struct type, including those of embedded structs. The result must
// not be modified.
func Fields(t reflect.Type) (fields []Field) {
	if known, ok := fieldsByType.Load(t); ok {
		return known.([]Field)
	}
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case f.Anonymous:
			for _, inner := range Fields(Indirect(f.Type)) {
				inner.omitted = inner.omitted || f.Type.Kind() == reflect.Pointer
				fields = append(fields, inner)
			}
		case f.IsExported() && name != "-":
			fields = append(fields, Field{name, f.Type, f.Tag.Get("api"), strings.HasPrefix(options, "omit")})
		}
	}
	fieldsByType.Store(t, fields)
	return fields
}

// Indirect returns the type that t points to, or t if it is not a pointer.
func Indirect(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}
