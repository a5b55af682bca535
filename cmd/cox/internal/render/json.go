package render

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// encodeJSON encodes v as one line. It also escapes unprintable characters that JSON allows, such
// as DEL, C1 controls and bidirectional overrides, because the line may be shown on a terminal.
func encodeJSON(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return nil, err
	}
	line := bytes.TrimSuffix(b.Bytes(), []byte("\n"))
	safe := make([]byte, 0, len(line)+1)
	for i := 0; i < len(line); {
		r, width := utf8.DecodeRune(line[i:])
		switch {
		case unicode.IsPrint(r):
			safe = append(safe, line[i:i+width]...)
		case r <= 0xffff:
			safe = fmt.Appendf(safe, `\u%04x`, r)
		default:
			high, low := utf16.EncodeRune(r)
			safe = fmt.Appendf(safe, `\u%04x\u%04x`, high, low)
		}
		i += width
	}
	return append(safe, '\n'), nil
}

// PrintJSON prints v as one line of JSON.
func (o *Output) PrintJSON(v any) error {
	line, err := encodeJSON(v)
	o.PrintBytes(line)
	return err
}

// An Object streams one JSON object on one line, so that it can contain an array of any length. A
// command that fails midway calls [Output.BreakLine], and the truncated line is not valid JSON.
type Object struct {
	out    *Output
	fields int
	length int   // number of elements printed in the current array
	err    error // the first error; End returns it
}

// NewObject returns an Object that has not printed anything yet.
func (o *Output) NewObject() *Object { return &Object{out: o} }

// Begun reports whether a part of the object was printed.
func (j *Object) Begun() bool { return j.fields > 0 }

// Field prints a field.
func (j *Object) Field(name string, value any) {
	j.name(name)
	j.value(value)
}

// BeginArray begins a field that is an array.
func (j *Object) BeginArray(name string) {
	j.name(name)
	j.print("[")
	j.length = 0
}

// Element prints the next element of the array.
func (j *Object) Element(value any) {
	j.length++
	if j.length > 1 {
		j.print(",")
	}
	j.value(value)
}

// EndArray ends the array.
func (j *Object) EndArray() { j.print("]") }

// End ends the object, flushes it and returns the first error.
func (j *Object) End() error {
	j.print("}\n")
	return cmp.Or(j.err, j.out.Flush())
}

func (j *Object) name(name string) {
	j.fields++
	if j.fields == 1 {
		j.print("{")
	} else {
		j.print(",")
	}
	j.print(`"` + name + `":`)
}

func (j *Object) value(value any) {
	line, err := encodeJSON(value)
	j.err = cmp.Or(j.err, err)
	j.out.PrintBytes(bytes.TrimSuffix(line, []byte("\n")))
}

func (j *Object) print(text string) { j.out.PrintBytes([]byte(text)) }
