package jsonerr

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
)

// Syntax rewords err if it is a syntax error from decoding a top-level value with d. It returns any
// other error unchanged.
func Syntax(err error, d *json.Decoder) error {
	if _, ok := errors.AsType[*json.SyntaxError](err); !ok {
		return err
	}
	text, _ := io.ReadAll(d.Buffered()) // it is in memory, and starts with the invalid value
	_, reworded := Scan(text)
	return cmp.Or(reworded, err)
}

// Mismatch rewords err if it reports valid JSON that does not fit v. The Field of a returned
// [json.UnmarshalTypeError] is the declared JSON name of the innermost struct field.
func Mismatch(err error, v any) error {
	if corrupt, ok := errors.AsType[base64.CorruptInputError](err); ok {
		return corrupt
	}
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return err
	}
	if literal, ok := strings.CutPrefix(wrong.Value, "string "); ok && wrong.Type == reflect.TypeFor[json.Number]() {
		return fmt.Errorf("json: invalid number literal, trying to unmarshal %q into Number", literal)
	}
	return &json.UnmarshalTypeError{Value: wrong.Value, Type: wrong.Type, Field: innermost(reflect.TypeOf(v), wrong.Field)}
}

// innermost returns the last struct field on a dotted path into t. Go 1.26 adds embedded structs to
// the path. Go 1.27 adds array indexes and map keys, and spells names as the input does.
func innermost(t reflect.Type, path string) (field string) {
	for part := range strings.SplitSeq(path, ".") {
		for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
			t = t.Elem()
		}
		if t.Kind() != reflect.Struct {
			break
		}
		for _, f := range reflect.VisibleFields(t) {
			tag, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			if name := cmp.Or(tag, f.Name); f.IsExported() && !f.Anonymous && strings.EqualFold(name, part) {
				field, t = name, f.Type
				break
			}
		}
	}
	return field
}
