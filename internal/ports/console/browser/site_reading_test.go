//go:build site

package browser

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// copyAll clicks every copy button of a page, and returns what each one copies.
const copyAll = `[...document.querySelectorAll(".md-code__button[data-md-type=copy]")].map((button) => {
	let copied;
	document.execCommand = () => (copied = document.activeElement.value, true);
	button.click();
	return copied;
})`

func TestSiteCopiesOnlyCommands(t *testing.T) {
	site := serveSite(t)
	p := openURL(t, "about:blank")
	transcripts := 0
	for _, page := range []string{"tutorial", "shell", "shell-json", "http", "locks"} {
		p.do(chromedp.Navigate(site + "docs/" + page + ".html"))
		p.until(`document.querySelector(".md-code__button")`)
		copied := evaluate[[]string](p, copyAll)
		for _, block := range submatches("(?s)```(?:console|cox)\n(.*?)```", readSource(t, "docs/"+page+".md")) {
			transcripts++
			commands := strings.Join(submatches(`(?m)^(?:\$|>|cox>) (.*)`, block), "\n")
			if !slices.Contains(copied, commands) {
				t.Errorf("no button of %s copies just:\n%s", page, commands)
			}
			if out, err := exec.Command("bash", "-n", "-c", commands).CombinedOutput(); err != nil {
				t.Errorf("bash rejects a block of %s: %s", page, out)
			}
		}
	}
	if transcripts == 0 {
		t.Error("the pages have no transcripts")
	}
	// The help's examples have explanations next to the commands.
	p.do(chromedp.Navigate(site + "docs/reference/cox.html"))
	p.until(`document.querySelector(".md-code__button")`)
	if copied := evaluate[[]string](p, copyAll); len(copied) != 1 {
		t.Errorf("the reference of cox has %d copy buttons; want only that of its introduction", len(copied))
	}
}

func TestSiteReferencesAreComplete(t *testing.T) {
	site := serveSite(t)
	p := openURL(t, "about:blank")
	text := func(page, expression string) string {
		p.do(chromedp.Navigate(site + "docs/reference/" + page))
		return evaluate[string](p, expression)
	}
	const signatures = `[...document.querySelectorAll(".doc-class > .doc-signature")].map((e) => e.textContent).join("")`
	for _, page := range []string{"coxswain", "coxswain.aio"} {
		classes := submatches(`(?m)^(\w+)(?:\[.*\])?\(`, text("python/"+page+".html", signatures))
		if !slices.Contains(classes, "Client") || slices.Contains(classes, "Hold") || slices.Contains(classes, "Watch") {
			t.Errorf("%s shows the constructors of %v; want that of Client, and no internal ones", page, classes)
		}
	}
	synopsis := text("cox.html", `document.querySelector("#cox-queue-move ~ .signature").textContent`)
	if !strings.Contains(synopsis, "move [OPTIONS] NAME ID|--all --to NAME") {
		t.Errorf("the synopsis of cox queue move lacks its flags:\n%s", synopsis)
	}
	if stat := text("http/routes.html", `document.querySelector("#Stat + *").textContent`); !strings.Contains(stat, "the transaction that created the node") {
		t.Errorf("the schema Stat does not describe its fields:\n%s", stat)
	}
}

func TestSiteShowsGoDeclarationsAsWritten(t *testing.T) {
	p := openURL(t, serveSite(t)+"docs/reference/go/client.html")
	p.until(`document.querySelector(".md-code__button")`)
	shown := evaluate[string](p, `document.getElementById("Config.Servers").closest("code").innerText`)
	if !strings.HasPrefix(shown, "type Config struct {\n") || !strings.Contains(shown, "Servers []string") {
		t.Errorf("client.Config is shown as:\n%s", shown)
	}
}

func TestSiteLinksLeadToInstructions(t *testing.T) {
	site := serveSite(t)
	p := openURL(t, "about:blank")
	for _, link := range []struct{ page, text, heading string }{
		{"upgrade", "steps before upgrading", "Before upgrading to "},
		{"tutorial", "make install", "From source"},
	} {
		p.do(chromedp.Navigate(site + "docs/" + link.page + ".html"))
		p.reloads(func() { p.click(link.text) })
		if heading := evaluate[string](p, `document.querySelector(":target")?.innerText ?? ""`); !strings.HasPrefix(heading, link.heading) {
			t.Errorf("%q in %s leads to %q; want %q", link.text, link.page, heading, link.heading)
		}
	}
}

func TestSiteTabsRememberLanguage(t *testing.T) {
	site := serveSite(t)
	p := openURL(t, site+"docs/locks.html")
	const allPython = `((sets) => sets.length && sets.every((set) =>
		[...set.querySelectorAll(".tabbed-block")].map((e) => +e.checkVisibility()).join("") === "0100"
	))([...document.querySelectorAll(".tabbed-set")])`
	p.until(`document.querySelector(".md-code__button")`)
	p.clickOn("label[for=__tabbed_1_2]")
	p.await(allPython)
	for _, page := range []string{"locks", "elections", "queues", "configuration", "discovery", "limiters", "partitions"} {
		p.do(chromedp.Navigate(site + "docs/" + page + ".html"))
		p.await(allPython)
		want := submatches(`(?m)^\*\*(Go|Python|TypeScript|cox)\*\*$`, readSource(t, "docs/"+page+".md"))
		if labels := evaluate[[]string](p, `[...document.querySelectorAll(".tabbed-labels label")].map((e) => e.innerText)`); !slices.Equal(labels, want) {
			t.Errorf("%s has the tabs %q; want %q", page, labels, want)
		}
	}
}

func TestSiteNavigationFollowsIndex(t *testing.T) {
	p := openURL(t, serveSite(t))
	shown := evaluate[[]string](p, `[...document.querySelectorAll(".md-nav--primary .md-nav__link")].map((e) => e.textContent.trim())`)
	for _, title := range submatches(`(?m)^(?:## |- \[)([^]\n]+)`, readSource(t, "docs/README.md")) {
		i := slices.Index(shown, title)
		if i < 0 {
			t.Fatalf("the navigation lacks %q, or has it too early", title)
		}
		shown = shown[i+1:]
	}
}
