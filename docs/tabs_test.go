package docs_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A language has a label for its tab, and the kinds of block that the tests run for it.
type language struct {
	label string
	kinds []string
}

// languages is in the order of the tabs.
var languages = []language{
	{"Go", []string{"go"}},
	{"Python", []string{"python"}},
	{"TypeScript", []string{"js"}},
	{"cox", []string{"console", "sh"}},
}

var (
	tabLabel = regexp.MustCompile(`(?m)^\*\*(Go|Python|TypeScript|cox)\*\*$`)
	tab      = regexp.MustCompile(tabLabel.String() + "\n\n```(.*)\n(?s:.*?)^```\n\n?")
)

// tabGroups returns the labels of each run of adjacent tabs.
func tabGroups(t *testing.T, p page) (groups [][]string) {
	t.Helper()
	tabs := tab.FindAllStringSubmatchIndex(p.text, -1)
	if len(tabs) != len(tabLabel.FindAllString(p.prose, -1)) {
		t.Errorf("%s: a tab's label is not followed by a blank line and a block", p.name)
	}
	end := -1
	for _, m := range tabs {
		if m[0] != end {
			groups = append(groups, nil)
		}
		end = m[1]
		label, kind := p.text[m[2]:m[3]], p.text[m[4]:m[5]]
		groups[len(groups)-1] = append(groups[len(groups)-1], label)
		l := languages[slices.IndexFunc(languages, func(l language) bool { return l.label == label })]
		if !slices.Contains(l.kinds, kind) {
			t.Errorf("%s: a %s tab has a %q block, want one of %q", p.name, label, kind, l.kinds)
		}
	}
	return groups
}

// A pattern's page opens with tabs, and each of its groups of tabs shows every language.
func TestPatternsShowEveryLanguage(t *testing.T) {
	var want []string
	for _, l := range languages {
		want = append(want, l.label)
	}
	for _, pattern := range []string{"locks", "elections", "queues", "configuration", "discovery", "limiters", "partitions"} {
		name := "docs/" + pattern + ".md"
		p := parse(t, name, readFile(t, name))
		if opening, _, _ := strings.Cut(p.text, "```"); !tabLabel.MatchString(opening) {
			t.Errorf("%s: the first example is not in a tab", name)
		}
		for i, labels := range tabGroups(t, p) {
			if !slices.Equal(labels, want) {
				t.Errorf("%s: group %d has the tabs %q, want %q", name, i+1, labels, want)
			}
		}
	}
}
