//go:build site

package browser

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// The search dialog is in a shadow root, whose changes tab.until does not see.
const (
	searchRoot    = `[...document.body.children].find(e => e.shadowRoot)?.shadowRoot`
	searchStatus  = searchRoot + `.querySelector("dialog[open] [role=status]")?.textContent`
	searchResults = `[...` + searchRoot + `.querySelectorAll("[role=option]")]`
)

// searchDialog is a tab in which the site's search is open.
type searchDialog struct{ *tab }

// openSearch opens the search at siteWidths[layout].
func openSearch(t *testing.T, layout int) searchDialog {
	t.Helper()
	p := searchDialog{openURL(t, serveSite(t, true))}
	p.do(chromedp.EmulateViewport(siteWidths[layout], 800))
	p.await(searchRoot)
	p.clickOn([]chromedp.CSS{".md-search__button", "[data-md-component=search-toggle]"}[layout])
	return p
}

func (p searchDialog) await(condition string) {
	p.Helper()
	evaluate[bool](p.tab, `(async () => { while (!(`+condition+`)) await new Promise(requestAnimationFrame); return true })()`)
}

// find replaces the search term, and waits for the results.
func (p searchDialog) find(term string) {
	p.Helper()
	evaluate[bool](p.tab, searchRoot+`.querySelector("input").select(), true`)
	p.press(kb.Backspace)
	p.await(searchStatus + ` === ""`) // the index is loaded, and the previous results are gone
	if _, err := chromedp.Call(p.ctx, input.InsertText, input.InsertTextParams{Text: term}); err != nil {
		p.fail(err)
	}
	p.await(searchResults + `.length`)
}

// results returns the targets of the loaded results, such as "settings#limits".
func (p searchDialog) results() []string {
	p.Helper()
	return evaluate[[]string](p.tab, searchResults+`.map(e => e.pathname.replace(/^\/coxswain\/(docs\/)?|\.html$/g, "") + "#" + e.hash.slice(1))`)
}

// searches are what a user might type, with the pages or sections that answer it. The first six
// are quoted from error messages.
var searches = []struct{ term, targets string }{
	{"no quorum", "cluster"},
	{"their share of --memory-limit", "limits"},
	{"quota exceeded", "limits"},
	{"read-only standby", "limits standby"},
	{"login failed", "limits security"},
	{"no permission", "cluster security"},
	{"restore backup", "backup"},
	{"certificate expired", "security alerts"},
	{"replace a server", "cluster"},
	{"failover", "standby"},
	{"when not to use", "why#when-to-choose-something-else"},
	{"--history-age", "settings#--history-age"},
	{"history-age", "settings#--history-age"},
	{"$COXSWAIN_SERVERS", "connecting#COXSWAIN_SERVERS"},
	{"coxswain_build", "metrics#coxswain_build_info"},
	{"Coxswain-Hold", "reference/http/routes#Coxswain-Hold"},
	{"NewLock", "reference/go/recipes#NewLock"},
	{"client.consume", "reference/python/coxswain#coxswain.Client.consume"},
	{"client.consume()", "reference/typescript/index#consume"},
}

func TestSiteSearch(t *testing.T) {
	for layout, width := range siteWidths {
		p := openSearch(t, layout)
		for _, s := range searches {
			p.find(s.term)
			first := p.results()
			first = first[:min(3, len(first))]
			answers := func(result string) bool {
				page, _, _ := strings.Cut(result, "#")
				return slices.Contains(strings.Fields(s.targets), page) || result == s.targets
			}
			if !slices.ContainsFunc(first, answers) {
				t.Errorf("at width %d, %q finds %q first; want one of: %s", width, s.term, first, s.targets)
			}
		}
	}
}

// The test scrolls through all pages of results, so it also checks that none repeats or is lost.
func TestSiteSearchRanksChangelogLast(t *testing.T) {
	p := openSearch(t, 0)
	inChangelog := func(result string) bool { return strings.HasPrefix(result, "CHANGELOG#") }
	for _, term := range []string{"upgrade steps", "feature level"} {
		p.find(term)
		results := p.results()
		for total := evaluate[int](p.tab, `parseInt(`+searchStatus+`)`); len(results) < total; results = p.results() {
			// The next page loads when the end of the list comes into view, so scroll back and forth.
			p.await(fmt.Sprintf(`%s.at(window.end = ~window.end).scrollIntoView(), %[1]s.length > %d`, searchResults, len(results)))
		}
		first := slices.IndexFunc(results, inChangelog)
		if first < 1 || slices.ContainsFunc(results[first:], func(result string) bool { return !inChangelog(result) }) {
			t.Errorf("%q finds %q; want the manual and then the changelog", term, results)
		}
		if len(slices.Compact(slices.Sorted(slices.Values(results)))) != len(results) {
			t.Errorf("%q repeats a result: %q", term, results)
		}
	}
}

func TestSiteSearchFilters(t *testing.T) {
	p := openSearch(t, 0)
	p.find("consume")
	const filter = `[...` + searchRoot + `.querySelectorAll("[role=toolbar] button")].find(e => e.textContent.startsWith("Python API"))`
	p.await(filter)
	evaluate[bool](p.tab, filter+`.click(), true`)
	p.await(searchResults + `.length && ` + searchResults + `.every(e => e.pathname.includes("/reference/python"))`)
}

func TestSiteSearchOpensRow(t *testing.T) {
	p := openSearch(t, 0)
	p.find("coxswain_build_info")
	p.do(chromedp.Navigate(evaluate[string](p.tab, searchResults+`[0].href`)))
	p.await(`(({top, bottom}) => top > 0 && bottom < innerHeight)(document.querySelector("tr :target").getBoundingClientRect())`)
	if name := evaluate[string](p.tab, `document.querySelector(":target").textContent`); name != "coxswain_build_info" {
		t.Errorf("the first result leads to %s", name)
	}
}
