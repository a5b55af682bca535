package sasl

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/sasl/kerberos"
)

// Mapping turns Kerberos principals into the names used in ACLs, as ZooKeeper does. The first
// matching rule yields a short name, to which the host and realm are appended unless removed. A
// principal that matches no rule keeps its full name, so foreign realms cannot claim local names.
type Mapping struct {
	Rules                   []Rule
	RemoveHost, RemoveRealm bool
}

// Rule is DEFAULT or RULE:[COMPONENTS:FORMAT](FILTER)s/FROM/TO/g.
type Rule struct {
	components int // 0 for DEFAULT
	format     string
	filter     *regexp.Regexp // nil matches every name
	from       *regexp.Regexp
	to         string
	global     bool
}

var (
	ruleSyntax = regexp.MustCompile(`^RULE:\[([1-9]):(.*?)\](\(.*?\))?(?:s/(.*?)/(.*?)/(g?))?`)
	parameter  = regexp.MustCompile(`\$\d*`)
	javaGroup  = regexp.MustCompile(`\\.|\$\d`)
)

// ParseRules parses auth_to_local rules separated by white space. Empty text means DEFAULT.
func ParseRules(text string) ([]Rule, error) {
	var rules []Rule
	for text = cmp.Or(strings.TrimSpace(text), "DEFAULT"); text != ""; text = strings.TrimSpace(text) {
		if rest, ok := strings.CutPrefix(text, "DEFAULT"); ok {
			rules, text = append(rules, Rule{}), rest
			continue
		}
		m := ruleSyntax.FindStringSubmatch(text)
		rule, err := compileRule(m)
		if err != nil {
			return nil, fmt.Errorf("invalid auth_to_local rule at %q: %w", text, err)
		}
		rules, text = append(rules, rule), text[len(m[0]):]
	}
	return rules, nil
}

// compileRule compiles a match of ruleSyntax.
func compileRule(m []string) (r Rule, err error) {
	if m == nil {
		return r, errors.New("want DEFAULT or RULE:[N:FORMAT](FILTER)s/FROM/TO/")
	}
	r = Rule{components: int(m[1][0] - '0'), format: m[2], global: m[6] == "g"}
	for _, p := range parameter.FindAllString(r.format, -1) {
		if n, err := strconv.Atoi(p[1:]); err != nil || n > r.components {
			return r, fmt.Errorf("%s is not between $0 and $%d", p, r.components)
		}
	}
	if m[3] != "" {
		if r.filter, err = regexp.Compile("^" + m[3] + "$"); err != nil {
			return r, err
		}
	}
	r.to = javaGroup.ReplaceAllStringFunc(m[5], func(s string) string {
		if s[0] == '$' {
			return "${" + s[1:] + "}"
		}
		return strings.ReplaceAll(s[1:], "$", "$$")
	})
	r.from, err = regexp.Compile(m[4])
	return r, err
}

func (r *Rule) apply(p *kerberos.Principal) (short string, matched bool) {
	if r.components == 0 {
		return p.Components[0], p.Local
	}
	if r.components != len(p.Components) {
		return "", false
	}
	values := append([]string{p.Realm}, p.Components...)
	short = parameter.ReplaceAllStringFunc(r.format, func(s string) string {
		n, _ := strconv.Atoi(s[1:]) // validated by compileRule
		return values[n]
	})
	if r.filter != nil && !r.filter.MatchString(short) {
		return "", false
	}
	if r.global {
		return r.from.ReplaceAllString(short, r.to), true
	}
	if m := r.from.FindStringSubmatchIndex(short); m != nil {
		short = short[:m[0]] + string(r.from.ExpandString(nil, r.to, short, m)) + short[m[1]:]
	}
	return short, true
}

func (m *Mapping) name(p *kerberos.Principal) (string, error) {
	full := strings.Join(p.Components, "/") + "@" + p.Realm
	ambiguous := func(s string) bool { return s == "" || strings.ContainsAny(s, "/@") }
	if n := len(p.Components); n < 1 || n > 2 || ambiguous(p.Realm) || slices.ContainsFunc(p.Components, ambiguous) {
		return "", fmt.Errorf("principal %q is not of the form NAME[/HOST]@REALM", full)
	}
	for _, rule := range m.Rules {
		name, matched := rule.apply(p)
		if !matched {
			continue
		}
		if ambiguous(name) {
			break
		}
		if len(p.Components) == 2 && !m.RemoveHost {
			name += "/" + p.Components[1]
		}
		if !m.RemoveRealm {
			name += "@" + p.Realm
		}
		return name, nil
	}
	return full, nil
}
