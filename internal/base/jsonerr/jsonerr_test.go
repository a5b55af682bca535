package jsonerr

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"
)

// mistakes holds the offset and error that Go 1.26 reports for each text.
var mistakes = map[string]string{
	`[1,]`:     `3: invalid character ']' looking for beginning of value`,
	`[1}`:      `2: invalid character '}' after array element`,
	`{"a":1,}`: `7: invalid character '}' looking for beginning of object key string`,
	`{“a”:1}`:  `1: invalid character 'â' looking for beginning of object key string`,
	`{"a" 1}`:  `5: invalid character '1' after object key`,
	`{"a":01}`: `6: invalid character '1' after object key:value pair`,
	"\"a\nb\"": `2: invalid character '\n' in string literal`,
	`"C:\dir"`: `4: invalid character 'd' in string escape code`,
	`"\u12x4"`: `5: invalid character 'x' in \u hexadecimal character escape`,
	`[-]`:      `2: invalid character ']' in numeric literal`,
	`[1.]`:     `3: invalid character ']' after decimal point in numeric literal`,
	`[1e+]`:    `4: invalid character ']' in exponent of numeric literal`,
	`[nul]`:    `4: invalid character ']' in literal null (expecting 'l')`,

	strings.Repeat("[", depthMax+1): `10000: invalid character '[' exceeded max depth`,
}

func TestSyntax(t *testing.T) {
	for text, want := range mistakes {
		d := json.NewDecoder(strings.NewReader("{}" + text))
		var value json.RawMessage
		if err := d.Decode(&value); err != nil {
			t.Fatal(err)
		}
		at, _ := Scan([]byte(text))
		if got := fmt.Sprintf("%d: %v", at, Syntax(d.Decode(&value), d)); got != want {
			t.Errorf("%.20s: got %s, want %s", text, got, want)
		}
	}
}

// FuzzCheck compares the verdict with that of encoding/json, and with Go 1.26 also the error.
func FuzzCheck(f *testing.F) {
	for text := range mistakes {
		f.Add(text)
	}
	for _, text := range []string{"", "tru", "1 2", `"a`, ` {"a": [true, false, null, -0.5E+3, "\n\u00e9é", {}, []]} `} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		at, err := Check(text)
		want, invalid := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(text), new(json.RawMessage)))
		if invalid != (err != nil) {
			t.Fatalf("got %v, want %v", err, want)
		}
		if !invalid || !strings.HasPrefix(runtime.Version(), "go1.26") {
			return
		}
		if err == io.ErrUnexpectedEOF {
			err = errors.New("unexpected end of JSON input")
		}
		if err.Error() != want.Error() || int64(at) != want.Offset-1 {
			t.Errorf("got %v at %d, want %v at %d", err, at, want, want.Offset-1)
		}
	})
}

func TestMismatch(t *testing.T) {
	type embedded struct {
		Path string `json:"path,omitempty"`
	}
	type request struct {
		Ops    []*struct{ embedded } `json:"ops"`
		Tags   []string              `json:"tags"`
		Labels map[string]string     `json:"labels"`
		Value  []byte
		Lease  json.Number
	}
	for text, want := range map[string]string{
		`[]`:                      ": array",
		`{"ops":[{},{"PATH":1}]}`: "path: number",
		`{"ops":[true]}`:          "ops: bool",
		`{"tags":["a",{}]}`:       "tags: object",
		`{"labels":{"a.tags":1}}`: "labels: number",
		`{"value":1}`:             "Value: number",
		`{"value":"YQ!="}`:        "illegal base64 data at input byte 2",
		`{"lease":"x"}`:           `json: invalid number literal, trying to unmarshal "\"x\"" into Number`,
		`{"lease":1}`:             "<nil>",
	} {
		var r request
		err := Mismatch(json.Unmarshal([]byte(text), &r), &r)
		got := fmt.Sprint(err)
		if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			got = wrong.Field + ": " + wrong.Value
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
