//go:build site

package browser

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"testing"
)

// searchScript defines search(term) in a page. It runs the site's search worker on the site's
// index, and returns the first three results with the text that each one's anchor leads to.
const searchScript = `(async () => {
	const index = await (await fetch("search.json")).json();
	const worker = new Worker(JSON.parse(document.getElementById("__config").textContent).search);
	const ask = (type, data) => new Promise((resolve, reject) => {
		worker.onmessage = (event) => resolve(event.data.data);
		worker.onerror = reject;
		worker.postMessage({type, data});
	});
	await ask(0, index);
	const pages = {};
	const describe = async ({id}) => {
		const {location, title} = index.items[id], [page, anchor] = location.split("#");
		pages[page] ??= new DOMParser().parseFromString(await (await fetch(page)).text(), "text/html");
		const target = pages[page].getElementById(anchor);
		let text = target?.textContent ?? "";
		if (target && !text) { // it marks a line of code, or the comment above that line
			const rest = new Range();
			rest.selectNodeContents(target.closest("code"));
			rest.setStartAfter(target);
			text = rest.toString().split("\n").find((line) => !line.trim().startsWith("//"));
		}
		return {location, title, text};
	};
	window.search = async (input) => Promise.all((await ask(2, {input})).items.slice(0, 3).map(describe));
	return true;
})()`

type searchResult struct{ Location, Title, Text string }

// lastWord matches the unqualified part of a name.
var lastWord = regexp.MustCompile(`[^ .]+$`)

func TestSiteSearchFindsDefinitions(t *testing.T) {
	p := openURL(t, serveSite(t, true))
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
		found := evaluate[[][]searchResult](p, fmt.Sprintf(`Array.fromAsync(%s, search)`, terms))
		for i, name := range names {
			title := regexp.MustCompile(`(^| )` + regexp.QuoteMeta(name) + `$`)
			text := regexp.MustCompile(`^[^|]{0,40}` + regexp.QuoteMeta(lastWord.FindString(name)))
			page := regexp.MustCompile(`^docs/(` + kind.pages + `)[^#]*#`)
			if !slices.ContainsFunc(found[i], func(r searchResult) bool {
				return page.MatchString(r.Location) && title.MatchString(r.Title) && text.MatchString(r.Text)
			}) {
				t.Errorf("%s finds %q first; want its own entry and anchor in %s", name, found[i], kind.pages)
			}
		}
		t.Logf("%d %s", len(names), kind.title)
	}
}
