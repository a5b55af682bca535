package gateway

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"math"
	"reflect"
	"strings"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/wire"
)

var rawJSONType = reflect.TypeFor[json.RawMessage]()

// elementsMax limits the number of elements in each JSON array or object of a request. It is
// checked before decoding, because an element of three bytes can take hundreds once decoded.
const elementsMax = 1 << 16

// readJSON decodes the body into v. Unknown and repeated fields are errors.
func (r *request) readJSON(v any) error {
	if r.route.optional && r.body.blank() {
		return nil
	}
	return decodeJSON(r.body.data, v)
}

func decodeJSON(body []byte, v any) error {
	body = bytes.TrimPrefix(body, []byte("\ufeff"))
	if bytes.HasPrefix(body, []byte("\xff\xfe")) || bytes.HasPrefix(body, []byte("\xfe\xff")) {
		return problem.BadRequest("the body is UTF-16, not UTF-8; convert it first")
	}
	if !utf8.Valid(body) {
		return problem.BadRequest("the JSON body is not UTF-8; use base64 for binary values")
	}
	// Check the syntax first: the decoder's depth limit bounds the recursion in checkValue. That
	// function finds repeated names, because it knows which of them match the same field.
	repeats := jsontext.AllowDuplicateNames(true)
	d := jsontext.NewDecoder(bytes.NewBuffer(body), repeats) // it reads a Buffer in place
	if _, err := d.ReadValue(); err != nil {
		if jsontext.Value(body).IsValid(repeats, jsontext.AllowInvalidUTF8(true)) {
			return problem.BadRequest("the body contains an unpaired UTF-16 surrogate; use base64 for binary values")
		}
		return invalidJSON(err)
	}
	if _, err := d.ReadToken(); err != io.EOF {
		return problem.BadRequest("the body has more than one JSON value")
	}
	d.Reset(bytes.NewBuffer(body), repeats)
	root := openapi.Field{Name: "the body", Type: reflect.TypeOf(v)}
	if err := checkValue(d, root); err != nil {
		return err
	}
	err := jsonv2.Unmarshal(body, v, json.DefaultOptionsV1(), jsonv2.RejectUnknownMembers(true))
	if corrupt, ok := errors.AsType[base64.CorruptInputError](err); ok {
		return invalidJSON(corrupt)
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return problem.BadRequest("%s: want %s, not %s", innermost(root, wrong.Field), kindOf(wrong.Type), wrong.Value)
	}
	if err != nil {
		return invalidJSON(err)
	}
	return nil
}

func invalidJSON(err error) error {
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		err = syntax.Err
	}
	return problem.BadRequest("invalid JSON body: %s", strings.TrimPrefix(err.Error(), "json: "))
}

// innermost returns the name of the last struct field on a dotted path below field. The path may
// also contain array indexes and map keys.
func innermost(field openapi.Field, path string) string {
	for part := range strings.SplitSeq(path, ".") {
		switch t := openapi.Indirect(field.Type); {
		case t.Kind() == reflect.Slice:
			field.Type = t.Elem()
		case t.Kind() == reflect.Struct && part != "":
			field = memberOf(t, part)
		}
	}
	return field.Name
}

// kindOf describes the JSON type that decodes into t, for error messages.
func kindOf(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	case reflect.Slice:
		return "an array"
	case reflect.Struct, reflect.Map, reflect.Pointer:
		return "an object"
	}
	return "a whole number"
}

// checkValue consumes the value of a field and rejects what Unmarshal would accept silently:
// repeated names, null or empty preconditions, and oversized collections.
func checkValue(d *jsontext.Decoder, field openapi.Field) error {
	token, err := d.ReadToken()
	kind := token.Kind()
	switch {
	case err != nil:
		return invalidJSON(err)
	case field.Rule == "guard" && (kind == 'n' || kind == '"' && token.String() == ""), field.Rule == "nonnull" && kind == 'n':
		return problem.BadRequest("the guard %s is empty; give it a value or omit it", field.Name)
	case kind != '{' && kind != '[':
		return nil
	}
	t, limit := openapi.Indirect(field.Type), elementsMax
	switch t {
	case rawJSONType:
		limit = math.MaxInt // raw JSON is stored without being decoded, so it needs no limit
	case reflect.TypeFor[[]operationJSON]():
		limit = wire.OpsMax
	}
	seen := map[string]bool{}
	for n := 0; d.PeekKind() != '}' && d.PeekKind() != ']'; n++ {
		if n == limit {
			return problem.Of(wire.CodeTooMany, fmt.Sprintf("%s has too many elements: the limit is %d", field.Name, limit))
		}
		element := openapi.Field{Name: field.Name, Type: rawJSONType}
		if kind == '{' {
			name, err := d.ReadToken()
			if err != nil {
				return invalidJSON(err)
			}
			element = memberOf(t, name.String())
			if seen[element.Name] {
				return problem.BadRequest("the body has %q twice in one object", element.Name)
			}
			seen[element.Name] = true
		} else if t.Kind() == reflect.Slice && t != rawJSONType {
			element.Type = t.Elem()
		}
		if err := checkValue(d, element); err != nil {
			return err
		}
	}
	if _, err := d.ReadToken(); err != nil {
		return invalidJSON(err)
	}
	return nil
}

// memberOf returns the field of t that an object member decodes into. Like Unmarshal, it matches
// struct fields case-insensitively.
func memberOf(t reflect.Type, name string) openapi.Field {
	if t.Kind() == reflect.Struct {
		for _, f := range openapi.Fields(t) {
			if strings.EqualFold(f.Name, name) {
				return f
			}
		}
	}
	return openapi.Field{Name: name, Type: rawJSONType}
}
