package valueschema

import (
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

// Limits of a schema. See also stepsMax.
const (
	bytesMax = 64 << 10
	nodesMax = 1000 // subschemas
	depthMax = 32   // subschemas within each other, including references
)

// keywords lists the supported keywords by the type of value that they constrain.
var keywords = [...]struct{ forType, names string }{
	{"", "type enum const allOf anyOf oneOf not if then else $ref $defs definitions"},
	{"number", "minimum maximum exclusiveMinimum exclusiveMaximum multipleOf"},
	{"string", "minLength maxLength pattern"},
	{"array", "items prefixItems minItems maxItems uniqueItems contains minContains maxContains unevaluatedItems"},
	{"object", "properties required additionalProperties patternProperties propertyNames minProperties maxProperties " +
		"dependentRequired dependentSchemas unevaluatedProperties"},
	{annotation, "$schema $id $comment title description default examples deprecated readOnly writeOnly format " +
		"contentEncoding contentMediaType discriminator"},
}

const annotation = "annotation"

var types = []string{"null", "boolean", "integer", "number", "string", "array", "object"}

// A node is the schema or one of its subschemas.
type node struct {
	jsonschema.Schema
	source  map[string]any // the keywords as written
	edges   []edge
	steps   int // to apply its own keywords to a small value
	program int // size of its pattern; see [checker.measurePattern]
	height  int // of its deepest chain of edges; 0 if not yet known
}

// An edge leads to a subschema that a node applies.
type edge struct {
	keyword string
	name    string // within an object of subschemas, or the target of $ref
	index   int    // within an array of subschemas
	to      *node

	pattern *regexp.Regexp // name, for patternProperties
	program int            // size of pattern
}

// A checker holds the state of one call of [Check].
type checker struct {
	nodes    []*node          // the root is first
	defs     map[string]*node // by reference, such as "#/$defs/NAME"
	resolved *jsonschema.Resolved
	steps    int // spent so far
}

func compile(schema []byte) (*checker, error) {
	if len(schema) > bytesMax {
		return nil, fmt.Errorf("it has %d bytes; the limit is %d", len(schema), bytesMax)
	}
	c := &checker{defs: map[string]*node{}}
	source, err := c.decode(schema)
	if err != nil {
		return nil, err
	}
	if _, ok := source.(map[string]any); !ok {
		return nil, errors.New("want a JSON object")
	}
	root, err := c.add(source, 1)
	if err != nil {
		return nil, err
	}
	for _, n := range c.nodes {
		if err := c.link(n, 1); err != nil {
			return nil, err
		}
	}
	// The library gets no loader, and sees only the references that link has written.
	c.resolved, err = (&jsonschema.Schema{AllOf: []*jsonschema.Schema{&root.Schema}}).Resolve(nil)
	return c, err
}

// add converts a schema and its subschemas to nodes. Decoding the whole schema with the library
// would ignore unknown keywords, and take time in proportion to its size times its depth.
func (c *checker) add(source any, depth int) (*node, error) {
	switch source {
	case true:
		source = map[string]any{}
	case false:
		source = map[string]any{"not": true}
	}
	object, ok := source.(map[string]any)
	switch {
	case !ok:
		return nil, fmt.Errorf("want a schema, not %s", excerpt(source))
	case depth > depthMax || len(c.nodes) == nodesMax:
		return nil, fmt.Errorf("the limit is %d subschemas, nested %d deep", nodesMax, depthMax)
	}
	n := &node{source: object}
	n.ID = "node:" + strconv.Itoa(len(c.nodes)) // identifies n in the library's errors
	c.nodes = append(c.nodes, n)
	own := map[string]any{}
	for _, keyword := range slices.Sorted(maps.Keys(object)) {
		isRule, err := vet(object, keyword)
		if err == nil && isRule {
			err = c.addKeyword(n, keyword, own, depth)
		}
		if err != nil {
			return nil, fmt.Errorf("%.100s: %w", keyword, err)
		}
	}
	n.steps += 4 + weigh(own)
	return n, c.spend(nodeSteps + keywordSteps*len(object) + n.steps)
}

// addKeyword sets a keyword of n. It also adds a keyword without subschemas to own.
func (c *checker) addKeyword(n *node, keyword string, own map[string]any, depth int) (err error) {
	value := n.source[keyword]
	child := func(source any, e edge) (*jsonschema.Schema, error) {
		if e.to, err = c.add(source, depth+1); err != nil {
			return nil, err
		}
		e.keyword = keyword
		switch keyword {
		case "$defs", "definitions":
			if depth == 1 {
				c.defs["#/"+keyword+"/"+e.name] = e.to
			}
			return &e.to.Schema, nil
		case "patternProperties":
			if e.program, err = c.measurePattern(e.name); err != nil {
				return nil, err
			}
			e.pattern, err = regexp.Compile(e.name)
		}
		n.edges = append(n.edges, e)
		n.steps += len(e.name) / bytesPerStep
		return &e.to.Schema, err
	}
	switch field := n.field(keyword).(type) {
	case **jsonschema.Schema:
		*field, err = child(value, edge{})
	case *[]*jsonschema.Schema:
		list, _ := value.([]any)
		if len(list) == 0 {
			return errors.New("want an array of schemas")
		}
		*field = make([]*jsonschema.Schema, len(list))
		for i, source := range list {
			if (*field)[i], err = child(source, edge{index: i}); err != nil {
				return fmt.Errorf("%d: %w", i, err)
			}
		}
	case *map[string]*jsonschema.Schema:
		object, ok := value.(map[string]any)
		if !ok {
			return errors.New("want an object of schemas")
		}
		*field = map[string]*jsonschema.Schema{}
		for _, name := range slices.Sorted(maps.Keys(object)) {
			if (*field)[name], err = child(object[name], edge{name: name}); err != nil {
				return fmt.Errorf("%.100s: %w", name, err)
			}
		}
	default:
		own[keyword] = value
		data, _ := json.Marshal(map[string]any{keyword: value}) // it was decoded from JSON
		if n.UnmarshalJSON(data) != nil {
			return fmt.Errorf("%s has the wrong type", excerpt(value))
		}
		switch keyword {
		case "$ref":
			n.edges = append(n.edges, edge{keyword: keyword, name: n.Ref})
		case "pattern":
			n.program, err = c.measurePattern(n.Pattern)
		}
	}
	return err
}

// field returns a pointer to the field that holds a keyword's subschemas, or nil if it has none.
func (n *node) field(keyword string) any {
	return map[string]any{
		"not": &n.Not, "if": &n.If, "then": &n.Then, "else": &n.Else, "allOf": &n.AllOf, "anyOf": &n.AnyOf, "oneOf": &n.OneOf,
		"items": &n.Items, "prefixItems": &n.PrefixItems, "contains": &n.Contains, "unevaluatedItems": &n.UnevaluatedItems,
		"properties": &n.Properties, "patternProperties": &n.PatternProperties, "additionalProperties": &n.AdditionalProperties,
		"propertyNames": &n.PropertyNames, "unevaluatedProperties": &n.UnevaluatedProperties, "dependentSchemas": &n.DependentSchemas,
		"$defs": &n.Defs, "definitions": &n.Definitions,
	}[keyword]
}

// vet rejects a keyword of schema that would not do what its author expects. It reports whether the
// keyword is a rule rather than an annotation.
func vet(schema map[string]any, keyword string) (isRule bool, _ error) {
	value := schema[keyword]
	text, _ := value.(string)
	forType, err := constrainedType(keyword)
	if keyword == "$schema" && !strings.Contains(text, "/draft/2020-12/") && !strings.Contains(text, "/draft-07/") {
		err = errors.New("only drafts 2020-12 and 07 are supported")
	}
	if err != nil || forType == annotation {
		return false, err
	}
	needs := map[string]string{"then": "if", "else": "if", "minContains": "contains", "maxContains": "contains"}[keyword]
	declared, isList := schema["type"].([]any)
	if !isList && schema["type"] != nil {
		declared = []any{schema["type"]}
	}
	for _, t := range declared {
		if name, _ := t.(string); !slices.Contains(types, name) {
			if keyword != "type" {
				return false, nil // reported in its turn
			}
			return false, fmt.Errorf("unknown type %s; want one of %s", excerpt(t), strings.Join(types, ", "))
		}
	}
	number, _ := value.(float64)
	switch {
	case value == nil && keyword != "const", keyword == "type" && len(declared) == 0:
		return false, errors.New("the keyword is empty")
	case needs != "" && schema[needs] == nil:
		return false, fmt.Errorf("the keyword has no effect without %q", needs)
	case forType != "" && declared != nil && !slices.Contains(declared, any(forType)) &&
		(forType != "number" || !slices.Contains(declared, "integer")):
		return false, fmt.Errorf("the keyword has no effect on type %s", excerpt(schema["type"]))
	case keyword == "multipleOf" && (number <= 0 || math.Mod(number, 1.0/1024) != 0):
		// The library divides floating-point numbers, so it would reject 0.3 as a multiple of 0.1.
		return false, errors.New("want a positive whole number, or a fraction that is exact in binary, such as 0.25")
	}
	return true, nil
}

// constrainedType looks keyword up in [keywords].
func constrainedType(keyword string) (string, error) {
	if strings.HasPrefix(keyword, "x-") {
		return annotation, nil
	}
	var known []string
	for _, group := range keywords {
		for name := range strings.SplitSeq(group.names, " ") {
			if name == keyword {
				return group.forType, nil
			}
			known = append(known, name)
		}
	}
	if meant := usertext.Nearest(keyword, known); meant != "" {
		return "", fmt.Errorf("unknown keyword; did you mean %q?", meant)
	}
	return "", errors.New(`unknown or unsupported keyword; start the names of your own with "x-"`)
}

// link resolves the references at and below n, which is at the given depth, and sets their heights.
func (c *checker) link(n *node, depth int) error {
	if depth+max(n.height-1, 0) > depthMax {
		return fmt.Errorf("$ref: the references are recursive, or nested more than %d deep", depthMax)
	}
	if n.height > 0 {
		return nil
	}
	below := 0
	for i := range n.edges {
		e := &n.edges[i]
		if e.keyword == "$ref" {
			if e.to = c.defs[e.name]; e.to == nil {
				return fmt.Errorf("$ref: %s is not defined; want #/$defs/NAME or #/definitions/NAME", excerpt(e.name))
			}
			n.Ref = e.to.ID
		}
		if err := c.link(e.to, depth+1); err != nil {
			return err
		}
		below = max(below, e.to.height)
	}
	n.height = below + 1
	return nil
}
