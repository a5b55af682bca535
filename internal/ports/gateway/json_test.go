package gateway

import (
	"strings"
	"testing"
)

func TestDecodeJSONNamesTheField(t *testing.T) {
	type item struct {
		TTL int64 `json:"ttl_ms"`
	}
	for body, want := range map[string]string{
		`{"TAGS":["\ufffd"],"Items":[{"TTL_MS":1}]}`: "",
		`{"metadata":{"a":"1","A":"2"}}`:             "",
		`[]`:                                         "the body: want an object, not array",
		`{"tags":["a",1]}`:                           "tags: want a string, not number",
		`{"items":[{},{"TTL_ms":"1"}]}`:              "ttl_ms: want a whole number, not string",
		`{"metadata":{"a":true}}`:                    "metadata: want a string, not bool",
		`{"items":[{"ttlms":1}]}`:                    `unknown field "ttlms"`,
		`{"tags":[],"Tags":[]}`:                      `"tags" twice`,
		`{} {}`:                                      "more than one JSON value",
	} {
		var v struct {
			Tags     []string          `json:"tags"`
			Items    []item            `json:"items"`
			Metadata map[string]string `json:"metadata"`
		}
		err := decodeJSON([]byte(body), &v)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", body, err, want)
		}
	}
}
