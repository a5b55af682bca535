package gateway

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/internal/base/jsonerr"
	"github.com/coxswain-io/coxswain/wire"
)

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
		return badRequest("the body is UTF-16, not UTF-8; convert it first")
	}
	if !utf8.Valid(body) {
		return badRequest("the JSON body is not UTF-8; use base64 for binary values")
	}
	if halfCharacter(body) {
		return badRequest("the body contains an unpaired UTF-16 surrogate; use base64 for binary values")
	}
	d := json.NewDecoder(bytes.NewReader(body))
	// Decode into a RawMessage first, so that encoding/json rejects a body that is nested too
	// deeply. That bounds the recursion in checkValue.
	var first json.RawMessage
	if err := d.Decode(&first); err != nil {
		return invalidJSON(jsonerr.Syntax(err, d))
	}
	if len(bytes.TrimLeft(body[d.InputOffset():], jsonerr.Space)) > 0 {
		return badRequest("the body has more than one JSON value")
	}
	d = json.NewDecoder(bytes.NewReader(body))
	d.UseNumber()
	if err := checkValue(d, jsonField{name: "the body", typ: reflect.TypeOf(v)}); err != nil {
		return err
	}
	d = json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	err := jsonerr.Mismatch(d.Decode(v), v)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return badRequest("%s: want %s, not %s", wrong.Field, kindOf(wrong.Type), wrong.Value)
	}
	if err != nil {
		return invalidJSON(err)
	}
	return nil
}

func invalidJSON(err error) error {
	return badRequest("invalid JSON body: %s", strings.TrimPrefix(err.Error(), "json: "))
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

// checkValue consumes the value of a field and rejects what encoding/json would accept silently:
// repeated names, null or empty preconditions, and oversized collections.
func checkValue(d *json.Decoder, field jsonField) error {
	token, err := d.Token()
	switch {
	case err != nil:
		return invalidJSON(err)
	case field.rule == "guard" && (token == nil || token == ""), field.rule == "nonnull" && token == nil:
		return badRequest("the guard %s is empty; give it a value or omit it", field.name)
	case token != json.Delim('{') && token != json.Delim('['):
		return nil
	}
	t, limit := indirect(field.typ), elementsMax
	switch t {
	case rawJSONType:
		limit = math.MaxInt // raw JSON is stored without being decoded, so it needs no limit
	case reflect.TypeFor[[]operationJSON]():
		limit = wire.OpsMax
	}
	seen := map[string]bool{}
	for n := 0; d.More(); n++ {
		if n == limit {
			return problemOf(wire.CodeTooMany, fmt.Sprintf("%s has too many elements: the limit is %d", field.name, limit))
		}
		element := jsonField{name: field.name, typ: rawJSONType}
		if token == json.Delim('{') {
			name, err := d.Token()
			if err != nil {
				return invalidJSON(err)
			}
			element = memberOf(t, name.(string))
			if seen[element.name] {
				return badRequest("the body has %q twice in one object", element.name)
			}
			seen[element.name] = true
		} else if t.Kind() == reflect.Slice && t != rawJSONType {
			element.typ = t.Elem()
		}
		if err := checkValue(d, element); err != nil {
			return err
		}
	}
	_, err = d.Token()
	return err
}

// memberOf returns the field of t that an object member decodes into. Like encoding/json, it matches
// struct fields case-insensitively.
func memberOf(t reflect.Type, name string) jsonField {
	if t.Kind() == reflect.Struct {
		for _, f := range jsonFields(t) {
			if strings.EqualFold(f.name, name) {
				return f
			}
		}
	}
	return jsonField{name: name, typ: rawJSONType}
}

// halfCharacter reports whether body contains an unpaired surrogate escape such as \ud800, which
// encoding/json would silently replace.
func halfCharacter(body []byte) bool {
	unit := func(at int) rune { // the code unit of the \u escape at that offset, or 0
		if at+6 > len(body) || body[at] != '\\' || body[at+1] != 'u' {
			return 0
		}
		n, _ := strconv.ParseUint(string(body[at+2:at+6]), 16, 32)
		return rune(n)
	}
	for i := 0; i < len(body); i++ {
		if body[i] != '\\' {
			continue
		}
		if first := unit(i); utf16.IsSurrogate(first) {
			if utf16.DecodeRune(first, unit(i+6)) == unicode.ReplacementChar {
				return true
			}
			i += 6
		}
		i++ // skip the escaped character
	}
	return false
}
