//go:build site

package browser

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// siteWidths are those of a desktop and a phone, in CSS pixels.
var siteWidths = []int64{1280, 360}

const (
	checkout = "../../../../"
	siteDir  = checkout + "bin/site"
)

// readSource returns the contents of a file, named relative to the repository's root.
func readSource(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(checkout + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// serveSite serves the output of make site below a path, as a host of project pages does, and
// returns its URL. A request for a missing file fails the test. So does a request to another
// origin, which the browser blocks and reports because of the policy.
func serveSite(t *testing.T) string {
	t.Helper()
	const prefix = "/coxswain/"
	files := http.StripPrefix(prefix, http.FileServer(http.Dir(siteDir)))
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, ok := strings.CutPrefix(r.URL.Path, prefix)
		if _, err := os.Stat(path.Join(siteDir, name)); !ok || err != nil {
			t.Errorf("%s needs %s, which the site lacks", r.Referer(), r.URL)
		}
		w.Header().Set("Content-Security-Policy", "default-src 'self' 'unsafe-inline' data:")
		files.ServeHTTP(w, r)
	}))
	t.Cleanup(s.Close)
	return s.URL + prefix
}

// await is like until, for conditions that change without a change to the document.
func (p *tab) await(condition string) {
	p.Helper()
	evaluate[bool](p, `(async () => { while (!(`+condition+`)) await new Promise(requestAnimationFrame); return true })()`)
}

// layoutFaults lists the broken names, the cut-off signatures, the code under a copy button, the
// code that has more lines than its text, and the table cells that are off a phone's screen.
const layoutFaults = `((all) => [
	...all("td code").filter((e) => /^\w+$/.test(e.textContent) || e.id).filter((e) => {
		const text = new Range();
		text.selectNodeContents(e);
		return text.getClientRects().length > 1;
	}).map((e) => "broken name: " + e.textContent),
	...all(":is(.signature, .doc-signature) code").filter((e) => e.scrollWidth > e.clientWidth).map((e) => "cut off: " + e.textContent),
	...all(".md-code__nav").filter((e) => e.getBoundingClientRect().left < e.parentNode.querySelector("code").getBoundingClientRect().right)
		.map((e) => "covered: " + e.parentNode.textContent),
	...all("pre > code").filter((e) => !e.closest(".signature, .doc-signature"))
		.filter((e) => e.clientHeight > (e.textContent.split("\n").length + 2) * parseFloat(getComputedStyle(e).lineHeight))
		.map((e) => "extra lines: " + e.textContent),
	...all("td").filter((e) => innerWidth < 400 && e.getBoundingClientRect().right > innerWidth).map((e) => "off the screen: " + e.textContent),
])((selector) => [...document.querySelectorAll(selector)])`

// TestSitePages follows every link within the site, and checks each page at both widths.
func TestSitePages(t *testing.T) {
	site := serveSite(t)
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
			for _, fault := range evaluate[[]string](p, layoutFaults) {
				t.Errorf("%s at width %d: %s", page, width, fault)
			}
		}
		found := evaluate[struct{ IDs, Links, Hints []string }](p, `({
			IDs: [...document.querySelectorAll("[id]")].map(e => e.id),
			Links: [...document.links].filter(e => e.origin == location.origin).map(e => decodeURI(e.href)),
			Hints: [...document.querySelectorAll("link[href]:not([rel=canonical])")].map(e => e.href),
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
	sitemap := readSource(t, "bin/site/sitemap.xml")
	for _, page := range pages {
		if name := strings.TrimPrefix(page, site); strings.HasPrefix(name, "docs/") && path.Ext(name) == ".html" && !strings.Contains(sitemap, "/"+name+"</loc>") {
			t.Errorf("sitemap.xml lacks %s", name)
		}
	}
	t.Logf("%d pages, %d link targets", len(pages), len(linkedFrom))
}
