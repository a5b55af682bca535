package parse

import (
	"strings"
	"testing"
)

func TestJSONValue(t *testing.T) {
	for text, want := range map[string]string{
		`{"a": 1}`:          "",
		"\ufeff[1, 2]\r\n":  "",
		"  ":                "the value is empty",
		"{\n  \"a\": 1,\n}": "line 3, column 1: trailing comma before }",
		"{“a”: 1}":          "line 1, column 2: “ is a typographic quote",
		`{"ä": 'x'}`:        "line 1, column 7: strings need double quotes",
		`{"a": yes}`:        "line 1, column 7: expected true, false, null",
		`{"a": 01}`:         "line 1, column 8: numbers cannot have leading zeros",
		`[1, 2 // two`:      "line 1, column 7: JSON has no comments",
		"```json":           "line 1, column 1: remove the `",
		"[1\n\n":            "line 1, column 3: unexpected end of input",
	} {
		value, err := JSONValue([]byte(text))
		if want == "" && (err != nil || len(value) == 0) || want != "" && (err == nil || !strings.HasPrefix(err.Error(), want)) {
			t.Errorf("%q: %s, %v; want %q", text, value, err, want)
		}
	}
}
