package export

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"slices"
	"strings"
)

// fieldsMax limits the fields per object, and thus the cost of checking for duplicates. No
// supported format has more than ten fields per node.
const fieldsMax = 64

// lenient leaves duplicate names and invalid text to the checks of each node, so that they count as
// one node's mistake and not as a syntax error of the whole file.
var lenient = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

// fieldNames returns the lower-case field names of a valid JSON object. It rejects duplicates, of
// which Unmarshal would silently keep the last.
func fieldNames(object []byte) ([]string, error) {
	var names []string
	d := jsontext.NewDecoder(bytes.NewBuffer(object), lenient...) // it reads a Buffer in place
	if _, err := d.ReadToken(); err != nil {
		return nil, err
	}
	for d.PeekKind() == '"' {
		token, err := d.ReadToken()
		if err != nil {
			return nil, err
		}
		name := strings.ToLower(token.String())
		if slices.Contains(names, name) {
			return nil, fmt.Errorf("duplicate field %q", name)
		}
		names = append(names, name)
		if len(names) > fieldsMax {
			return nil, fmt.Errorf("more than %d fields", fieldsMax)
		}
		if err := d.SkipValue(); err != nil {
			return nil, err
		}
	}
	return names, nil
}
