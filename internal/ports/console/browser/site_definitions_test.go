//go:build site

package browser

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// searchScript defines find(term) in a page. It runs the search dialog, and returns the first
// three results with the text that each one's anchor leads to.
const searchScript = `(() => {
	const pages = {};
	const describe = async (link) => {
		const location = link.href.replace(/.*?\/coxswain\//, ""), [page, anchor] = location.split("#");
		pages[page] ??= fetch(page).then(async (r) => new DOMParser().parseFromString(await r.text(), "text/html"));
		const target = (await pages[page]).getElementById(anchor);
		let text = target?.textContent ?? "";
		if (target && !text) { // it marks a line of code, or the comment above that line
			const rest = new Range();
			rest.selectNodeContents(target.closest("code"));
			rest.setStartAfter(target);
			text = rest.toString().split("\n").find((line) => !line.trim().startsWith("//"));
		}
		const [title, place, summary] = [...link.children].map((e) => e.textContent);
		return {location, title, place, summary, text};
	};
	window.find = async (term) => {
		const dialog = document.getElementById("search");
		dialog.querySelector("input").value = term;
		await dialog.oninput();
		return Promise.all([...dialog.querySelectorAll("a")].slice(0, 3).map(describe));
	};
	return true;
})()`

type searchResult struct{ Location, Title, Place, Summary, Text string }

// markup matches HTML and Markdown that leaked into text.
var markup = regexp.MustCompile(`</?(p|a|code|span|div|em|strong|br|mark|pre)\b[^>]*>|&(\w+|#\w+);|\]\(\S*\.md|\{#|\*\*\w|\\_|¶|^Bases:`)

// lastWord matches the unqualified part of a name.
var lastWord = regexp.MustCompile(`[^ .]+$`)

func TestSiteSearchFindsDefinitions(t *testing.T) {
	p := openURL(t, serveSite(t))
	p.ctx = p.opened // the usual patience is meant for a few steps
	evaluate[bool](p, searchScript)
	for _, kind := range definedNames(t) {
		names := slices.Compact(slices.Sorted(slices.Values(kind.names)))
		if !slices.Contains(names, kind.example) {
			t.Errorf("the %s lack %s, so the test no longer finds them in the source", kind.title, kind.example)
		}
		terms, err := json.Marshal(names)
		if err != nil {
			t.Fatal(err)
		}
		found := evaluate[[][]searchResult](p, fmt.Sprintf(`Array.fromAsync(%s, find)`, terms))
		for i, name := range names {
			title := name
			if strings.Contains(name, " ") { // a flag, whose command is shown below the title
				title = lastWord.FindString(name)
			}
			if len(found[i]) == 0 {
				t.Errorf("%s finds nothing", name)
				continue
			}
			first := found[i][0]
			if first.Title != title || !strings.HasSuffix(first.Place, strings.TrimSuffix(strings.TrimSuffix(name, title), " ")) {
				t.Errorf("%s finds %q in %q first", name, first.Title, first.Place)
			}
			if first.Summary == "" || markup.MatchString(first.Summary) || !strings.HasSuffix(first.Place, "API") && strings.Contains(first.Summary, "`") {
				t.Errorf("%s has the summary %q", name, first.Summary)
			}
			text := regexp.MustCompile(`^[^|]{0,40}` + regexp.QuoteMeta(lastWord.FindString(name)))
			page := regexp.MustCompile(`^docs/(` + kind.pages + `)[^#]*#`)
			if !slices.ContainsFunc(found[i], func(r searchResult) bool {
				return page.MatchString(r.Location) && r.Title == title && text.MatchString(r.Text)
			}) {
				t.Errorf("%s finds %q first; want its own entry and anchor in %s", name, found[i], kind.pages)
			}
		}
		t.Logf("%d %s", len(names), kind.title)
	}
}
