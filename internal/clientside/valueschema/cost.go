package valueschema

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"math"
	"regexp/syntax"
	"slices"
	"strings"
)

// Work is estimated before it is done, in steps of at most about half a microsecond. The estimate
// depends only on the schema and the value, so that every process reaches the same verdict.
// BenchmarkWorstCases has the input for which each term is needed.
const (
	stepsMax = 250_000

	nodeSteps       = 80 // to compile a subschema
	keywordSteps    = 20 // to compile a keyword
	bytesPerStep    = 16 // of a string that is compared or quoted
	matchesPerStep  = 32 // bytes of text times instructions of a pattern
	patternBytesMax = 1000
)

var errTooCostly = fmt.Errorf("the check would take more than the limit of %d steps; shrink the value, or simplify the schema and its patterns", stepsMax)

func (c *checker) spend(steps int) error {
	c.steps += min(steps, stepsMax+1)
	if c.steps > stepsMax {
		return errTooCostly
	}
	return nil
}

// decode decodes JSON, once it has spent the steps for that. It rejects a repeated name, because a
// reader might use the member that was not checked.
func (c *checker) decode(data []byte) (v any, _ error) {
	d := jsontext.NewDecoder(bytes.NewBuffer(data))
	for err := error(nil); err == nil; { // Unmarshal reports the error again
		steps := 1
		if d.PeekKind() == '0' {
			var number jsontext.Value
			number, err = d.ReadValue()
			mantissa, _, _ := bytes.Cut(number, []byte("e"))
			if len(bytes.TrimLeft(mantissa, "-0.")) > 19 { // may need multiprecision arithmetic
				steps = 200
			}
		} else {
			_, err = d.ReadToken()
		}
		if err := c.spend(steps); err != nil {
			return nil, err
		}
	}
	if err := json.Unmarshal(data, &v); err != nil {
		return nil, fmt.Errorf("%.300s", err)
	}
	return v, nil
}

// weigh returns the steps that it takes to compare or print v.
func weigh(v any) int {
	steps := 1
	switch v := v.(type) {
	case string:
		steps += len(v) / bytesPerStep
	case float64:
		_, exponent := math.Frexp(v) // the library computes with exact fractions
		steps += max(exponent, -exponent) / 32
		if v != math.Trunc(v) {
			steps += 2
		}
	case []any:
		for _, item := range v {
			steps += weigh(item)
		}
	case map[string]any:
		for key, item := range v {
			steps += 2 + len(key)/bytesPerStep + weigh(item)
		}
	}
	return steps
}

// measurePattern spends the steps to compile a pattern, and returns the size of its program.
func (c *checker) measurePattern(pattern string) (int, error) {
	if len(pattern) > patternBytesMax {
		return 0, fmt.Errorf("the limit is %d bytes", patternBytesMax)
	}
	// Parsing a wide range of characters while ignoring case takes milliseconds.
	wide := strings.ContainsFunc(pattern, func(r rune) bool { return r > 0x7f }) ||
		slices.ContainsFunc(strings.Split(pattern, `\`)[1:], func(escape string) bool { return strings.IndexAny(escape, "x234567") == 0 })
	for _, group := range strings.Split(pattern, "(?")[1:] {
		if wide && strings.HasPrefix(strings.TrimLeft(group, "msU"), "i") {
			return 0, errors.New("a pattern that ignores case must be ASCII, without numeric escapes")
		}
	}
	if err := c.spend(10*len(pattern) + 1000*strings.Count(strings.ToLower(pattern), `\p`)); err != nil {
		return 0, err
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return 0, err
	}
	size := programSize(parsed)
	return size, c.spend(8 * size)
}

// programSize estimates the instructions of re without compiling it. A large class counts as several.
func programSize(re *syntax.Regexp) int {
	size := 1 + len(re.Rune)/16
	if re.Op == syntax.OpLiteral {
		size = len(re.Rune)
	}
	for _, sub := range re.Sub {
		size += programSize(sub)
	}
	return size * max(re.Min, re.Max, 1) // the parser limits nested repeats to 1,000 in all
}

// matchSteps returns the steps to match text against a program of the given size.
func matchSteps(program int, text string) int {
	return int(min(1+int64(program)*int64(len(text)+1)/matchesPerStep, stepsMax+1))
}

// estimate spends the steps that applying n to v can take. If tentative is set, a failure does not
// end the check, so there may be any number of error messages, each of which quotes its value.
func (c *checker) estimate(n *node, v any, tentative bool) error {
	steps := n.steps + len(n.edges)/4
	if tentative {
		steps += 4 + 2*weigh(v) + 2*n.steps
	}
	if _, isText := v.(string); len(n.Enum) > 0 && !isText {
		steps += len(n.Enum) * min(weigh(v), stepsMax/len(n.Enum)+1)
	}
	switch v := v.(type) {
	case float64:
		steps += weigh(v)
	case string:
		steps += weigh(v) + matchSteps(n.program, v) - 1
	case []any:
		steps += len(v) / 4
		if n.UniqueItems {
			// Arrays and objects can have equal hashes, and are then compared in pairs.
			rounds := 2
			if slices.ContainsFunc(v, isContainer) {
				rounds += min(len(v)/4, 1000)
			}
			steps += rounds * weigh(v)
		}
	case map[string]any:
		for key := range v {
			steps += 1 + len(key)/bytesPerStep
		}
		if n.PatternProperties != nil {
			steps += len(v) * (len(n.edges) / 32)
		}
		for _, e := range n.edges {
			if e.pattern == nil {
				continue
			}
			for key := range v { // matched by the library, and twice by applications
				if err := c.spend(3 * matchSteps(e.program, key)); err != nil {
					return err
				}
			}
		}
	}
	if err := c.spend(steps); err != nil {
		return err
	}
	for i := range n.edges {
		e := &n.edges[i]
		mayFail := tentative || slices.Contains([]string{"anyOf", "oneOf", "not", "if", "contains"}, e.keyword)
		for _, part := range n.applications(e, v) {
			if err := c.estimate(e.to, part, mayFail); err != nil {
				return err
			}
		}
	}
	return nil
}

func isContainer(v any) bool {
	switch v.(type) {
	case []any, map[string]any:
		return true
	}
	return false
}
