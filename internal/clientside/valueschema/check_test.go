package valueschema_test

import (
	"errors"
	"strings"
	"testing"
	"unicode"

	"github.com/coxswain-io/coxswain/internal/clientside/valueschema"
)

// generated is in the style of Pydantic's output.
const generated = `{"$schema": "https://json-schema.org/draft/2020-12/schema", "$id": "limits.json", "title": "Limits", "type": "object",
	"$defs": {"Host": {"type": "object", "required": ["port"], "additionalProperties": false,
		"properties": {"port": {"type": "integer", "minimum": 1}, "name": {"type": "string", "pattern": "^[a-z]+$", "format": "hostname"}}}},
	"properties": {
		"rate": {"type": "integer", "default": 1, "x-unit": "1/s"},
		"mode": {"enum": ["on", "off"]},
		"hosts": {"type": "array", "items": {"$ref": "#/$defs/Host"}, "maxItems": 3},
		"proxy": {"anyOf": [{"$ref": "#/$defs/Host"}, {"type": "null"}]},
		"tenants": {"additionalProperties": {"additionalProperties": {"$ref": "#/$defs/Host"}}, "propertyNames": {"maxLength": 3}},
		"removed": false}}`

// checks lists the start of each error, or "" for a value that is accepted.
var checks = []struct{ schema, value, want string }{
	{generated, `{"rate":1.0,"hosts":[{"port":1,"name":"a"}],"proxy":null}`, ""},
	{generated, `{"rate":"many"}`, `rate: type: "many" does not match "integer"`},
	{generated, `[]`, `type: [] does not match "object"`},
	{generated, `{"mode":"ON"}`, `mode: enum: "ON" does not match ["on","off"]`},
	{generated, `{"hosts":[{"port":1},{"port":0}]}`, `hosts[1].port: minimum: 0 does not match 1`},
	{generated, `{"hosts":[{"port":1},{}]}`, `hosts[1]: required: missing properties: ["port"]`},
	{generated, `{"hosts":[{"port":1,"nmae":"a"}]}`, `hosts[0].nmae: additionalProperties: the schema allows no value here`},
	{generated, `{"proxy":{"port":1,"name":"A"}}`, `proxy.name: pattern: "A" does not match "^[a-z]+$"`},
	{generated, `{"proxy":1}`, `proxy: anyOf: 1 does not match [`},
	{generated, `{"tenants":{"a":{"x":{"port":1}},"b":{"x":{"port":1},"y\n":{"port":-1}}}}`, "tenants.b.y\ufffd.port: minimum:"},
	{generated, `{"tenants":{"long":{}}}`, `tenants.long: maxLength:`},
	{generated, `{"removed":1}`, `removed: properties: the schema allows no value here`},
	{generated, `{"rate":"many","rate":1}`, `jsontext: duplicate object member name "rate"`},
	{`{"items":{"if":{"type":"string"},"then":{"const":"a"}}}`, `[1,"a","b"]`, `[2]: const: "b" does not match "a"`},
	{`{"prefixItems":[{"const":null}],"items":{"type":"string"}}`, `[null,"a",2]`, `[2]: type:`},
	{`{"patternProperties":{"^n":{"type":"number"}},"additionalProperties":{"type":"string"}}`, `{"n":1,"s":2}`, `s: type:`},
	{`{"allOf":[{"properties":{"a":true}}],"unevaluatedProperties":false}`, `{"a":1,"b":1}`, `unevaluatedProperties:`},
	{`{"dependentRequired":{"a":["b"]}}`, `{"a":1}`, `dependentRequired["a"]: missing properties ["b"]`},
	{`{"oneOf":[{"minimum":0},{"maximum":9}]}`, `1`, `oneOf:`},
	{`{"properties":{"type":{"type":"string"},"$ref":true},"const":{"$ref":"file:///x"}}`, `{"$ref":"file:///x"}`, ""},
	{`{"$schema":"http://json-schema.org/draft-07/schema#","definitions":{"n":{"type":"number"}},"$ref":"#/definitions/n","maximum":1}`, `2`, "maximum:"},

	{`{"properties":{"rate":{"type":"integr","minimum":1}}}`, `{}`, `invalid schema: properties: rate: type: unknown type "integr"`},
	{`{"$defs":{"unused":{"type":["string",null]}}}`, `1`, `invalid schema: $defs: unused: type: unknown type null`},
	{`{"requried":["a"]}`, `{}`, `invalid schema: requried: unknown keyword; did you mean "required"?`},
	{`{"Type":"string"}`, `1`, `invalid schema: Type: unknown keyword; did you mean "type"?`},
	{`{"burstiness":{"type":"integer"}}`, `{}`, `invalid schema: burstiness: unknown or unsupported keyword`},
	{`{"type":"array","maxLength":1}`, `[]`, `invalid schema: maxLength: the keyword has no effect on type "array"`},
	{`{"then":false}`, `1`, `invalid schema: then: the keyword has no effect without "if"`},
	{`{"type":[]}`, `1`, `invalid schema: type: the keyword is empty`},
	{`{"minimum":null}`, `1`, `invalid schema: minimum: the keyword is empty`},
	{`{"required":true}`, `1`, `invalid schema: required: true has the wrong type`},
	{`{"items":[{}]}`, `1`, `invalid schema: items: want a schema`},
	{`{"anyOf":[]}`, `1`, `invalid schema: anyOf: want an array of schemas`},
	{`{"multipleOf":0.1}`, `0.3`, `invalid schema: multipleOf:`},
	{`{"pattern":"(?=a)"}`, `1`, `invalid schema: pattern: error parsing regexp`},
	{`{"pattern":"(?i)[B-\\x{1E942}]"}`, `1`, `invalid schema: pattern: a pattern that ignores case must be ASCII`},
	{`{"$schema":"http://json-schema.org/draft-04/schema#"}`, `1`, `invalid schema: $schema: only drafts`},
	{`{"$ref":"file:///absent.json"}`, `1`, `invalid schema: $ref: "file:///absent.json" is not defined`},
	{`{"$ref":"absent.json#/$defs/a","$defs":{"a":{}}}`, `1`, `invalid schema: $ref:`},
	{`{"$ref":"node:0"}`, `1`, `invalid schema: $ref:`},
	{`{"$dynamicRef":"#a"}`, `1`, `invalid schema: $dynamicRef: unknown`},
	{`{"$defs":{"a":{"items":{"$ref":"#/$defs/a"}}}}`, `1`, `invalid schema: $ref: the references are recursive`},
	{`{"type":"string","type":"integer"}`, `1`, `invalid schema: jsontext: duplicate`},
	{``, `1`, `invalid schema:`},
	{`true`, `1`, `invalid schema: want a JSON object`},
	{strings.Repeat(`{"not":`, 32) + "{}" + strings.Repeat("}", 32), `1`, `invalid schema: not: not:`},
	{`{"title":"` + strings.Repeat("a", 64<<10) + `"}`, `1`, `invalid schema: it has 65548 bytes`},
}

func TestCheckNamesFieldAndRule(t *testing.T) {
	for _, c := range checks {
		err := valueschema.Check([]byte(c.schema), []byte(c.value))
		if (err == nil) != (c.want == "") || err != nil && !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%.100s, %s: got %v, want %s", c.schema, c.value, err, c.want)
		}
	}
}

func FuzzCheck(f *testing.F) {
	for _, c := range checks[:len(checks)-1] {
		f.Add([]byte(c.schema), []byte(c.value))
	}
	f.Fuzz(func(t *testing.T, schema, value []byte) {
		err := valueschema.Check(schema, value)
		if err == nil {
			return
		}
		_, typed := errors.AsType[*valueschema.Error](err)
		if text := err.Error(); !typed || len(text) > 20<<10 || strings.ContainsFunc(text, unicode.IsControl) {
			t.Errorf("%T %q", err, text)
		}
	})
}
