package recipes

import (
	"bytes"
	"encoding/json"
	"net/url"
)

// marshal returns JSON in which <, > and & are not escaped, so that people can read it.
func marshal(value any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(value)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

// escapeName URL-escapes text for use as a node name.
func escapeName(text string) string { return url.PathEscape(text) }

// unescapeName reverses [escapeName]. A name with invalid escapes is returned unchanged.
func unescapeName(name string) string {
	if text, err := url.PathUnescape(name); err == nil {
		return text
	}
	return name
}
