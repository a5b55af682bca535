package export

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// fieldsMax limits the fields per object, and thus the cost of checking for duplicates. No
// supported format has more than ten fields per node.
const fieldsMax = 64

// fieldNames returns the lower-case field names of a valid JSON object. It rejects duplicates, of
// which encoding/json would silently keep the last. It scans the bytes itself because
// json.Decoder.Token is several times slower.
func fieldNames(object []byte) ([]string, error) {
	var names []string
	var lastString []byte
	for i, depth := 0, 0; i < len(object); i++ {
		switch c := object[i]; {
		case c == '{':
			depth++
		case c == '}':
			depth--
		case c == '"':
			start := i
			for i++; object[i] != '"'; i++ {
				if object[i] == '\\' {
					i++
				}
			}
			lastString = object[start : i+1]
		case c == ':' && depth == 1:
			name := strings.ToLower(unquote(lastString))
			if slices.Contains(names, name) {
				return nil, fmt.Errorf("duplicate field %q", name)
			}
			names = append(names, name)
			if len(names) > fieldsMax {
				return nil, fmt.Errorf("more than %d fields", fieldsMax)
			}
		}
	}
	return names, nil
}

// unquote decodes a valid JSON string.
func unquote(quoted []byte) string {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return string(quoted[1 : len(quoted)-1])
	}
	var text string
	_ = json.Unmarshal(quoted, &text)
	return text
}
