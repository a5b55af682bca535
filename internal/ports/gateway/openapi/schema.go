package openapi

import (
	"encoding/json"
	"maps"
	"reflect"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/recipes"
)

// Object is a JSON object in the OpenAPI document.
type Object map[string]any

// Schemas of parameters and raw bodies.
var (
	String       = Object{"type": "string"}
	Boolean      = Object{"type": "boolean"}
	Integer      = Object{"type": "integer", "format": "int64"}
	binarySchema = Object{"type": "string", "format": "binary"}
)

// Enum returns the schema of a string that has one of values.
func Enum(values ...string) Object { return Object{"type": "string", "enum": values} }

// schemas derives JSON Schemas from the types that handlers decode and encode, and collects the
// named schemas for the document's components.
type schemas map[string]Object

// of returns the schema of t. In a request, fields are optional unless tagged as required.
func (s schemas) of(t reflect.Type, request bool) Object {
	t = Indirect(t)
	switch {
	case t == reflect.TypeFor[json.RawMessage]():
		return Object{"description": "any JSON value"}
	case t == reflect.TypeFor[time.Time]():
		return Object{"type": "string", "format": "date-time"}
	case t == reflect.TypeFor[recipes.Health]():
		return Enum(string(recipes.HealthPassing), string(recipes.HealthCritical))
	}
	switch t.Kind() {
	case reflect.String:
		return String
	case reflect.Bool:
		return Boolean
	case reflect.Float32, reflect.Float64:
		return Object{"type": "number"}
	case reflect.Slice:
		return Object{"type": "array", "items": s.of(t.Elem(), request)}
	case reflect.Map:
		return Object{"type": "object", "additionalProperties": s.of(t.Elem(), request)}
	case reflect.Struct:
		name := SchemaName(t)
		s[name] = s.ofStruct(t, request)
		return Object{"$ref": "#/components/schemas/" + name}
	}
	return Integer
}

func (s schemas) ofStruct(t reflect.Type, request bool) Object {
	properties, required := Object{}, []string{}
	for _, f := range Fields(t) {
		schema, always := s.of(f.Type, request), !request && !f.omitted
		if always && f.Type.Kind() == reflect.Pointer {
			schema = Object{"oneOf": []Object{schema, {"type": "null"}}}
		}
		schema = maps.Clone(schema) // fields share the schemas of simple types
		schema["description"] = fieldDescriptions[SchemaName(t)+"."+f.Name]
		properties[f.Name] = schema
		if always || f.Rule == "required" {
			required = append(required, f.Name)
		}
	}
	// Allow additional properties in a response, because later releases may add fields.
	return Object{"type": "object", "properties": properties, "required": required, "additionalProperties": !request}
}

// SchemaName returns the component name of a struct type: "Node" for nodeJSON, "HealthProblem" for
// health.Problem.
func SchemaName(t reflect.Type) string {
	pkg, name, _ := strings.Cut(strings.TrimSuffix(t.String(), "JSON"), ".")
	if strings.HasPrefix(pkg, "health") {
		name = pkg + name
	}
	return strings.ToUpper(name[:1]) + name[1:]
}
