package gateway

import (
	"encoding/json"
	"maps"
	"reflect"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/recipes"
)

// object is a JSON object in the OpenAPI document.
type object map[string]any

// Schemas of parameters and raw bodies.
var (
	stringSchema  = object{"type": "string"}
	booleanSchema = object{"type": "boolean"}
	integerSchema = object{"type": "integer", "format": "int64"}
	binarySchema  = object{"type": "string", "format": "binary"}
)

func enum(values ...string) object { return object{"type": "string", "enum": values} }

// jsonField is a struct field as encoding/json sees it.
type jsonField struct {
	name    string
	typ     reflect.Type
	omitted bool   // may be missing from encoded output
	rule    string // the "api" tag: "required", "nonnull", "guard" (never null or empty) or "rejected"
}

// jsonFields returns the fields of a struct type, including those of embedded structs.
func jsonFields(t reflect.Type) (fields []jsonField) {
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case f.Anonymous:
			for _, inner := range jsonFields(indirect(f.Type)) {
				inner.omitted = inner.omitted || f.Type.Kind() == reflect.Pointer
				fields = append(fields, inner)
			}
		case f.IsExported() && name != "-":
			fields = append(fields, jsonField{name, f.Type, strings.HasPrefix(options, "omit"), f.Tag.Get("api")})
		}
	}
	return fields
}

func indirect(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

var rawJSONType = reflect.TypeFor[json.RawMessage]()

// schemas derives JSON Schemas from the types that handlers decode and encode, and collects the
// named schemas for the document's components.
type schemas map[string]object

// of returns the schema of t. In a request, fields are optional unless tagged as required.
func (s schemas) of(t reflect.Type, request bool) object {
	t = indirect(t)
	switch {
	case t == rawJSONType:
		return object{"description": "any JSON value"}
	case t == reflect.TypeFor[time.Time]():
		return object{"type": "string", "format": "date-time"}
	case t == reflect.TypeFor[recipes.Health]():
		return enum(string(recipes.HealthPassing), string(recipes.HealthCritical))
	}
	switch t.Kind() {
	case reflect.String:
		return stringSchema
	case reflect.Bool:
		return booleanSchema
	case reflect.Float32, reflect.Float64:
		return object{"type": "number"}
	case reflect.Slice:
		return object{"type": "array", "items": s.of(t.Elem(), request)}
	case reflect.Map:
		return object{"type": "object", "additionalProperties": s.of(t.Elem(), request)}
	case reflect.Struct:
		name := schemaName(t)
		s[name] = s.ofStruct(t, request)
		return object{"$ref": "#/components/schemas/" + name}
	}
	return integerSchema
}

func (s schemas) ofStruct(t reflect.Type, request bool) object {
	properties, required := object{}, []string{}
	for _, f := range jsonFields(t) {
		if f.rule == "rejected" {
			continue
		}
		schema, always := s.of(f.typ, request), !request && !f.omitted
		if always && f.typ.Kind() == reflect.Pointer {
			schema = object{"oneOf": []object{schema, {"type": "null"}}}
		}
		schema = maps.Clone(schema) // fields share the schemas of simple types
		schema["description"] = fieldDescriptions[schemaName(t)+"."+f.name]
		properties[f.name] = schema
		if always || f.rule == "required" {
			required = append(required, f.name)
		}
	}
	// Allow additional properties in a response, because later releases may add fields.
	return object{"type": "object", "properties": properties, "required": required, "additionalProperties": !request}
}

// schemaName returns the component name of a struct type: "Node" for nodeJSON, "HealthProblem" for
// health.Problem.
func schemaName(t reflect.Type) string {
	pkg, name, _ := strings.Cut(strings.TrimSuffix(t.String(), "JSON"), ".")
	if strings.HasPrefix(pkg, "health") {
		name = pkg + name
	}
	return strings.ToUpper(name[:1]) + name[1:]
}
