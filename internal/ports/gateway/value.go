package gateway

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
)

// valueJSON is a node's value in one of three encodings. If no field is set, the value is empty.
type valueJSON struct {
	Text   *string         `json:"text,omitempty"`   // the value as text
	JSON   json.RawMessage `json:"json,omitempty"`   // the value as JSON
	Base64 *string         `json:"base64,omitempty"` // the value in base64
}

// bytes returns the value.
func (v *valueJSON) bytes() ([]byte, error) {
	forms := 0
	for _, given := range []bool{v.Text != nil, v.JSON != nil, v.Base64 != nil} {
		if given {
			forms++
		}
	}
	switch {
	case forms > 1:
		return nil, problem.BadRequest("set only one of text, json or base64")
	case v.Text != nil:
		return []byte(*v.Text), nil
	case v.Base64 != nil:
		data, err := base64.StdEncoding.Strict().DecodeString(*v.Base64)
		if err != nil {
			return nil, problem.BadRequest("base64: %v", err)
		}
		return data, nil
	}
	return v.JSON, nil
}

// newValue returns a value as text if it is UTF-8, else in base64.
func newValue(data []byte) (v valueJSON) {
	text := string(data)
	if utf8.Valid(data) {
		v.Text = &text
	} else {
		text = base64.StdEncoding.EncodeToString(data)
		v.Base64 = &text
	}
	return v
}

// attachedBytesMin is the size from which encoding a value costs more than attaching it.
const attachedBytesMin = 4 << 10

// attachedJSON replaces a large value if the request accepts [mediaAttached].
type attachedJSON struct {
	// Attached is the size of a value that follows the JSON line instead, after the earlier ones. It
	// appears only if the request accepts `application/vnd.coxswain.attached`.
	Attached int `json:"attached,omitempty"`
}

// attach returns the value of the node at path for a JSON response, or the size under which
// [request.reply] will append it.
func (r *request) attach(path string, data []byte) (v valueJSON, attached int) {
	if len(data) < attachedBytesMin || !r.prefers(mediaAttached, mediaJSON) {
		return newValue(data), 0
	}
	data, bytes := r.borrow(path, data)
	r.attachments = append(r.attachments, data)
	r.attachedBytes += bytes
	return valueJSON{}, len(data)
}

// nodeJSON is a node in JSON.
type nodeJSON struct {
	Path string `json:"path"` // the node's path
	valueJSON
	attachedJSON
	Stat *nodejson.Stat `json:"stat,omitempty"` // the node's metadata
}

// setValue stores data in the encoding named by as: text, json or base64. If as is empty, it uses
// text for valid UTF-8 and base64 otherwise.
func (n *nodeJSON) setValue(data []byte, as string) error {
	switch {
	case as == "json" && !json.Valid(data), as == "json" && !utf8.Valid(data):
		return &problem.Problem{Status: http.StatusNotAcceptable, Code: "NotJSON", Path: n.Path, Detail: "the value of " + n.Path + " is not JSON: ask for it as=text or as=base64"}
	case as == "text" && !utf8.Valid(data):
		return &problem.Problem{Status: http.StatusNotAcceptable, Code: "NotText", Path: n.Path, Detail: "the value of " + n.Path + " is not UTF-8: ask for it as=base64"}
	case as == "json":
		n.JSON = data
	case as == "base64":
		text := base64.StdEncoding.EncodeToString(data)
		n.Base64 = &text
	default:
		n.valueJSON = newValue(data)
	}
	return nil
}
