package valueschema

import (
	"cmp"
	"encoding/json/v2"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// An Error says why [Check] rejected a value or its schema. It is one line of printable text.
type Error struct{ text string }

func (e *Error) Error() string { return e.text }

// Check returns an [*Error] unless schema is valid and accepts value. Both are JSON.
func Check(schema, value []byte) error {
	if err := check(schema, value); err != nil {
		return &Error{strings.Map(func(r rune) rune {
			if !unicode.IsPrint(r) { // the names of fields are the user's
				return unicode.ReplacementChar
			}
			return r
		}, err.Error())}
	}
	return nil
}

func check(schema, value []byte) error {
	c, err := compile(schema)
	if err != nil {
		return fmt.Errorf("invalid schema: %w", err)
	}
	v, err := c.decode(value)
	if err != nil {
		return err
	}
	failure, err := c.validate(c.nodes[0], v)
	if failure == nil {
		return err
	}
	c.steps /= 4 // finding the field repeats a part of the check
	field, rule := c.explain(c.nodes[0], v, failure)
	if field == "" {
		return errors.New(rule)
	}
	return fmt.Errorf("%s: %s", strings.TrimPrefix(field, "."), rule)
}

// validate applies n to v. It returns the library's error as failure, or err if that is too costly.
func (c *checker) validate(n *node, v any) (failure, err error) {
	if err := cmp.Or(c.spend(2*weigh(v)), c.estimate(n, v, false)); err != nil {
		return nil, err
	}
	// The library applies only its root, so point that at n. Resolving n would compile it again.
	c.resolved.Schema().AllOf[0] = &n.Schema
	return errors.Unwrap(c.resolved.Validate(v)), nil
}

// applications yields the parts of v to which n may apply the subschema of e, each with its name or
// index. The name is nil for v itself.
func (n *node) applications(e *edge, v any) iter.Seq2[any, any] {
	return func(yield func(name, part any) bool) {
		object, _ := v.(map[string]any)
		array, _ := v.([]any)
		switch e.keyword {
		case "properties":
			if part, ok := object[e.name]; ok {
				yield(e.name, part)
			}
		case "patternProperties", "additionalProperties", "unevaluatedProperties", "propertyNames":
			for key, part := range object {
				matches := func(e edge) bool { return e.pattern != nil && e.pattern.MatchString(key) }
				applies := true
				switch e.keyword {
				case "patternProperties":
					applies = matches(*e)
				case "additionalProperties":
					applies = n.Properties[key] == nil && (n.PatternProperties == nil || !slices.ContainsFunc(n.edges, matches))
				case "propertyNames":
					part = key
				}
				if applies && !yield(key, part) {
					return
				}
			}
		case "prefixItems":
			if e.index < len(array) {
				yield(e.index, array[e.index])
			}
		case "items", "contains", "unevaluatedItems":
			for i, part := range array {
				if (i >= len(n.PrefixItems) || e.keyword == "contains") && !yield(i, part) {
					return
				}
			}
		default:
			yield(nil, v)
		}
	}
}

// explain returns the field of v that caused n's failure, such as ".hosts[2].port", and the rule
// that it breaks. The library's error has one layer for each subschema on the way to that rule, but
// does not say to which item or property a subschema was applied.
func (c *checker) explain(n *node, v any, failure error) (field, rule string) {
	cause := errors.Unwrap(failure)
	keyword, _, _ := strings.Cut(cause.Error(), ":")
	for i := range n.edges {
		e := &n.edges[i]
		if !strings.HasPrefix(cause.Error(), "validating "+e.to.ID+":") {
			continue
		}
		keyword = e.keyword
		for name, part := range n.applications(e, v) {
			if strings.HasPrefix(keyword, "unevaluated") {
				break // only the library knows which parts those are
			}
			failure, err := cause, error(nil)
			if name != nil && keyword != "properties" && keyword != "prefixItems" {
				if failure, err = c.validate(e.to, part); err != nil {
					break
				}
			}
			if failure != nil && e.to.source["not"] == true { // the schema false
				return selector(name), keyword + ": the schema allows no value here"
			} else if failure != nil {
				field, rule = c.explain(e.to, part, failure)
				return selector(name) + field, rule
			}
		}
	}
	switch {
	case keyword == "anyOf" || keyword == "oneOf":
		if field, rule = c.explainAlternative(n, keyword, v); rule != "" {
			return field, rule
		}
	case n.source[keyword] == nil && keyword != "const", keyword == "required", keyword == "uniqueItems":
		return "", fmt.Sprintf("%.200s", cause) // these messages name the properties or items
	}
	return "", fmt.Sprintf("%s: %s does not match %s", keyword, excerpt(v), excerpt(n.source[keyword]))
}

// explainAlternative explains the failure of the only alternative that has v's type, as in a schema
// for an object or null. It returns no rule if there is no such alternative.
func (c *checker) explainAlternative(n *node, keyword string, v any) (field, rule string) {
	for _, e := range n.edges {
		if e.keyword != keyword {
			continue
		}
		failure, _ := c.validate(e.to, v)
		if failure == nil {
			return "", ""
		}
		switch f, r := c.explain(e.to, v, failure); {
		case f == "" && strings.HasPrefix(r, "type:"):
		case rule != "":
			return "", ""
		default:
			field, rule = f, r
		}
	}
	return field, rule
}

// selector formats a name from [node.applications] as part of a field.
func selector(name any) string {
	switch name := name.(type) {
	case int:
		return "[" + strconv.Itoa(name) + "]"
	case string:
		return fmt.Sprintf(".%.100s", name)
	}
	return ""
}

// excerpt returns the start of v's JSON.
func excerpt(v any) string {
	data, _ := json.Marshal(v, json.Deterministic(true)) // it was decoded from JSON
	if start := fmt.Sprintf("%.100s", data); len(start) < len(data) {
		return start + "…"
	}
	return string(data)
}
