//go:build site

package browser

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

const searchResults = `[...document.querySelectorAll("#search[open] a")]`

// searchDialog is a tab in which the site's search is open.
type searchDialog struct{ *tab }

// openSearch opens the search at siteWidths[layout].
func openSearch(t *testing.T, layout int) searchDialog {
	t.Helper()
	p := searchDialog{openURL(t, serveSite(t))}
	p.ctx = p.opened // the usual patience is meant for a few steps
	p.do(chromedp.EmulateViewport(siteWidths[layout], 800))
	p.clickOn("#open-search")
	p.until(`document.querySelector("#search select").length > 1`) // the index is loaded
	return p
}

// find replaces the search term, and waits for the results.
func (p searchDialog) find(term string) {
	p.Helper()
	evaluate[bool](p.tab, `document.querySelector("#search input").select(), true`)
	p.press(kb.Backspace)
	p.until(searchResults + `.length === 0`)
	if _, err := chromedp.Call(p.ctx, input.InsertText, input.InsertTextParams{Text: term}); err != nil {
		p.fail(err)
	}
	p.until(searchResults + `.length || document.querySelector("#search output").textContent`)
}

// results returns the targets of the results, such as "settings#limits".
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
	{"changelog", "CHANGELOG#changelog"},
	{"no node", "reference/errors#NoNode"},
	{"session expired", "reference/errors#SessionExpired"},
	{"/readyz", "monitoring#/readyz"},
	{"python lock", "locks python"},
	{"lock", "locks"},
	{"before upgrading to 0.11.0", "CHANGELOG#before-upgrading-to-0110"},
	{"upgrade steps 0.11.0", "CHANGELOG#other-upgrade-steps-for-0110"},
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

func TestSiteSearchShowsNameAndMeaning(t *testing.T) {
	p := openSearch(t, 1)
	for term, want := range map[string]string{
		"--data-dir":              `^--data-dir\nSettings\nstore the server's data in DIR · Default: ./coxswain-data$`,
		"coxswain_requests_total": `^coxswain_requests_total\nMetrics\nCompleted requests`,
		"OutcomeUnknown":          `^coxswain.OutcomeUnknown\nPython API\nThe write may have been applied`,
		"ErrNoNode":               `^client.ErrNoNode\nGo API\nthe node.* is absent`,
		"Dial":                    `^\w+.Dial\nGo API\nDial `,
		"cox lock":                `^cox lock\ncox commands\n`,
		"/v1/locks":               `^[A-Z]+ /v1/locks\S*\nHTTP API\n`,
	} {
		p.find(term)
		if got := evaluate[string](p.tab, searchResults+`[0].innerText.replace(/\n+/g, "\n")`); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s shows %q; want %s", term, got, want)
		}
	}
}

func TestSiteSearchRanksChangelogLast(t *testing.T) {
	p := openSearch(t, 0)
	inChangelog := func(result string) bool { return strings.HasPrefix(result, "CHANGELOG#") }
	for _, term := range []string{"upgrade steps", "feature level"} {
		p.find(term)
		results := p.results()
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
	evaluate[bool](p.tab, `((e) => (e.value = "Python API", e.dispatchEvent(new Event("input", {bubbles: true}))))(document.querySelector("#search select"))`)
	p.until(searchResults + `.length && ` + searchResults + `.every(e => e.pathname.includes("/reference/python"))`)
}

func TestSiteSearchOpensRow(t *testing.T) {
	p := openSearch(t, 0)
	p.find("coxswain_build_info")
	p.reloads(func() { p.press(kb.ArrowDown, kb.Enter) })
	p.await(`(({top, bottom}) => top > 0 && bottom < innerHeight)(document.querySelector("tr :target").getBoundingClientRect())`)
	if name := evaluate[string](p.tab, `document.querySelector(":target").textContent`); name != "coxswain_build_info" {
		t.Errorf("the first result leads to %s", name)
	}
}
