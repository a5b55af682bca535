//go:build site

package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// siteWidths are those of a desktop and a phone, in CSS pixels.
var siteWidths = []int64{1280, 360}

const siteDir = "../../../../bin/site"

// serveSite serves the output of make site below a path, as a host of project pages does, and
// returns its URL. A request for a missing file fails the test. So does a request to another
// origin, which the browser blocks and reports because of the policy.
//
// Without withSearch, the search index is empty. Each page would otherwise load all of it.
func serveSite(t *testing.T, withSearch bool) string {
	t.Helper()
	const prefix = "/coxswain/"
	files := http.StripPrefix(prefix, http.FileServer(http.Dir(siteDir)))
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, ok := strings.CutPrefix(r.URL.Path, prefix)
		if _, err := os.Stat(path.Join(siteDir, name)); !ok || err != nil {
			t.Errorf("%s needs %s, which the site lacks", r.Referer(), r.URL)
		}
		w.Header().Set("Content-Security-Policy", "default-src 'self' 'unsafe-inline' data:")
		if name == "search.json" && !withSearch {
			fmt.Fprint(w, `{"config": {"separator": " "}, "items": []}`)
			return
		}
		files.ServeHTTP(w, r)
	}))
	t.Cleanup(s.Close)
	return s.URL + prefix
}

func evaluate[T any](p *tab, expression string) T {
	p.Helper()
	result, err := chromedp.Run(p.ctx, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	if err != nil {
		p.fail(fmt.Errorf("evaluating %s: %w", expression, err))
	}
	return result
}

// TestSitePages follows every link within the site, and checks each page at both widths.
func TestSitePages(t *testing.T) {
	site := serveSite(t, false)
	p := openURL(t, "about:blank")
	p.ctx = p.opened // the usual patience is meant for a few pages
	pages := []string{site}
	linkedFrom, exists := map[string]string{}, map[string]bool{}
	for i := 0; i < len(pages); i++ {
		page := pages[i]
		if path.Ext(page) == ".json" {
			_, err := os.Stat(path.Join(siteDir, strings.TrimPrefix(page, site)))
			exists[page+"#"] = err == nil
			continue
		}
		p.do(chromedp.Navigate(page))
		for j := range siteWidths {
			width := siteWidths[(i+j)%len(siteWidths)] // start with the current width
			p.do(chromedp.EmulateViewport(width, 800))
			if excess := evaluate[int](p, `document.documentElement.scrollWidth - document.documentElement.clientWidth`); excess > 0 {
				t.Errorf("%s is %d pixels too wide for a window of %d", page, excess, width)
			}
		}
		found := evaluate[struct{ IDs, Links, Hints []string }](p, `({
			IDs: [...document.querySelectorAll("[id]")].map(e => e.id),
			Links: [...document.links].filter(e => e.origin == location.origin).map(e => decodeURI(e.href)),
			Hints: [...document.querySelectorAll("link[href]")].map(e => e.href),
		})`)
		for _, hint := range found.Hints { // the policy does not cover preconnect, for example
			if !strings.HasPrefix(hint, site) {
				t.Errorf("%s refers to %s", page, hint)
			}
		}
		for _, id := range append(found.IDs, "") {
			exists[page+"#"+id] = true
		}
		for _, link := range found.Links {
			target, anchor, _ := strings.Cut(link, "#")
			target = strings.TrimSuffix(target, "index.html")
			linkedFrom[target+"#"+anchor] = page
			if !slices.Contains(pages, target) {
				pages = append(pages, target)
			}
		}
	}
	for link, page := range linkedFrom {
		if !exists[link] {
			t.Errorf("%s links to %s, which does not exist", page, link)
		}
	}
	// One name from each generator shows that its output is there.
	for _, entry := range []string{
		"cox.html#cox-queue", "coxswain.html#coxswain-members-add", "go/client.html#Client.Get",
		"python/coxswain.html#coxswain.Client.get", "typescript/#client", "http/routes.html#getOpenAPI",
	} {
		if !exists[site+"docs/reference/"+entry] {
			t.Errorf("the references lack %s", entry)
		}
	}
	t.Logf("%d pages, %d link targets", len(pages), len(linkedFrom))
}

// searches are what an operator might type, with the pages that answer it. The first six are
// quoted from error messages.
var searches = []struct{ term, pages string }{
	{"no quorum", "operations"},
	{"their share of --memory-limit", "limits"},
	{"quota exceeded", "limits"},
	{"read-only standby", "limits standby"},
	{"login failed", "limits security"},
	{"no permission", "operations security"},
	{"restore backup", "backup"},
	{"certificate expired", "security alerts"},
	{"replace a server", "cluster"},
	{"failover", "standby"},
}

func TestSiteSearch(t *testing.T) {
	// The search dialog is in a shadow root, whose changes tab.until does not see.
	const (
		root    = `[...document.body.children].find(e => e.shadowRoot)?.shadowRoot`
		status  = root + `.querySelector("dialog[open] [role=status]")?.textContent`
		results = `[...` + root + `.querySelectorAll("[role=option]")]`
	)
	site := serveSite(t, true)
	for i, button := range []chromedp.CSS{".md-search__button", "[data-md-component=search-toggle]"} {
		p := openURL(t, site)
		await := func(condition string) {
			t.Helper()
			evaluate[bool](p, `(async () => { while (!(`+condition+`)) await new Promise(requestAnimationFrame); return true })()`)
		}
		p.do(chromedp.EmulateViewport(siteWidths[i], 800))
		await(root)
		p.clickOn(button)
		for _, s := range searches {
			await(status + ` === ""`) // the index is loaded, and the previous results are gone
			if _, err := chromedp.Call(p.ctx, input.InsertText, input.InsertTextParams{Text: s.term}); err != nil {
				p.fail(err)
			}
			await(results + `.length`)
			first := evaluate[[]string](p, results+`.slice(0, 3).map(e => e.pathname.replace(/^.*?docs\/|\.html$/g, ""))`)
			if !slices.ContainsFunc(strings.Fields(s.pages), func(page string) bool { return slices.Contains(first, page) }) {
				t.Errorf("at width %d, %q finds %q first; want one of: %s", siteWidths[i], s.term, first, s.pages)
			}
			t.Logf("%q finds %q", s.term, first)
			evaluate[bool](p, root+`.querySelector("input").select(), true`)
			p.press(kb.Backspace)
		}
	}
}
