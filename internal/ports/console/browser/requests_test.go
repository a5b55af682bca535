package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/coxswain-io/coxswain/recipes"
)

// holdResponse sends the page's next write, but withholds its response. The page's functions deliver
// and lose then pass the response on, or fail the request.
func (p *tab) holdResponse() {
	p.Helper()
	evaluate[bool](p, `((send) => !!(window.fetch = async (url, options) => {
		if (options.method === "GET") return send(url, options);
		window.fetch = send;
		const response = await send(url, options);
		return new Promise((resolve, reject) => {
			window.deliver = () => !resolve(response);
			window.lose = () => !reject(new TypeError("Failed to fetch"));
			document.body.dataset.held = url;
		});
	}))(fetch)`)
}

func (p *tab) loseResponse() {
	p.Helper()
	p.until(`document.body.dataset.held`)
	evaluate[bool](p, `delete document.body.dataset.held && lose()`)
	p.shows("The request may still take effect.")
	p.until(`document.body.dataset.freshness === "current"`) // the notice can cover a button
}

func TestDialogCannotBeDismissedWhileItWaits(t *testing.T) {
	t.Parallel()
	c := connect(t, "other")
	create(t, c, "/slow", "")
	p := open(t, "#/nodes/slow")
	p.click("Delete")
	p.holdResponse()
	p.clickOn("dialog .danger")
	p.until(`document.body.dataset.held`)
	p.press(kb.Escape, kb.Escape, kb.Escape)
	p.visit("#/locks")
	p.shows("Locks", "Waiting for the server…")
	p.until(`document.querySelector("main h1")?.innerText === "Locks" && document.querySelectorAll("dialog[open] button:disabled").length === 2`)
	p.fits("waiting")
	evaluate[bool](p, `deliver()`)
	p.until(`!document.querySelector("dialog")`)
	wantAbsent(t, c, "/slow")
}

func TestDialogKeepsTypedTextAndAdmitsALostResponse(t *testing.T) {
	t.Parallel()
	c := connect(t, "other")
	create(t, c, "/typed", "")
	p := open(t, "#/nodes/typed")
	p.click("New child")
	p.shows("New node")
	p.press(kb.Escape)
	p.until(`!document.querySelector("dialog")`)
	p.click("New child")
	p.fill("dialog input", "child")
	p.fill("dialog textarea", "long text")
	p.press(kb.Escape, kb.Escape, kb.Escape)
	p.holdResponse()
	p.clickOn("dialog .primary")
	p.loseResponse()
	p.until(`document.querySelector("dialog button").innerText === "Close"`)
	p.clickOn("dialog .primary")
	p.shows("Your earlier attempt may have succeeded.")
	wantData(t, c, "/typed/child", "long text")
}

func TestEditorRecognizesItsOwnLostSave(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ page, first, second, want string }{
		"same":     {"nodes/config/lost/", `[1]`, `[1]`, `[1]`},
		"changed":  {"nodes/config/lost/", `[1]`, `[2]`, `[2]`},
		"reverted": {"nodes/config/lost/", `1`, `0`, `0`},
		"config":   {"config/lost/", `{ "a": "<1>" }`, `{ "a": 2 }`, `{"a":2}`},
	} {
		t.Run(name, func(t *testing.T) {
			other, path := connect(t, "other"), "/config/lost/"+name
			if name == "config" {
				must(t, errorOf(recipes.NewConfig[int](other, path).Set(t.Context(), 0)))
			} else {
				create(t, other, path, "0")
			}
			p := open(t, "#/"+c.page+name)
			p.click("Edit")
			p.fill("textarea", c.first)
			p.holdResponse()
			p.click("Save")
			p.until(`document.querySelectorAll(".editor button:disabled").length === 2`)
			p.loseResponse()
			p.fill("textarea", c.second)
			p.do(chromedp.KeyEvent(kb.Enter, chromedp.KeyModifiers(kb.ModifierCtrl))) // a notice can cover Save
			p.until(`!document.querySelector("textarea")`)
			wantData(t, other, path, c.want)
		})
	}
}

// failNextWrite gives the page's next write the result of a JavaScript expression, without sending it.
func (p *tab) failNextWrite(result string) {
	p.Helper()
	evaluate[bool](p, `((send) => !!(window.fetch = async (url, options) => {
		if (options.method === "GET") return send(url, options);
		window.fetch = send;
		return `+result+`;
	}))(fetch)`)
}

func TestDialogIsUncertainOnlyIfTheOutcomeIsUnknown(t *testing.T) {
	t.Parallel()
	create(t, connect(t, "other"), "/outcome", "")
	for name, c := range map[string]struct {
		status         int
		fields, button string
	}{
		"rejected": {507, `code: "NoSpace"`, "Cancel"},
		"unknown":  {504, `code: "NoQuorum", outcome: "unknown"`, "Close"},
		"proxy":    {502, ``, "Close"},
	} {
		t.Run(name, func(t *testing.T) {
			p := open(t, "#/nodes/outcome")
			p.click("New child")
			p.fill("dialog input", "child")
			p.failNextWrite(fmt.Sprintf(`Response.json({detail: "The write failed.", %s}, {status: %d})`, c.fields, c.status))
			p.clickOn("dialog .primary")
			p.shows("The write failed.")
			if got := evaluate[string](p, `document.querySelector("dialog button").innerText`); got != c.button {
				t.Errorf("the dialog offers %s, want %s", got, c.button)
			}
		})
	}
}

func TestLoginReportsAWrongPasswordAfterALostRequest(t *testing.T) {
	t.Parallel()
	_, base := startSecured(t, 1, "/app")
	p := openURL(t, base+"locks")
	p.fill("input[name=user]", "web")
	p.fill("input[name=password]", "wrong")
	p.failNextWrite(`Promise.reject(new TypeError("Failed to fetch"))`)
	p.clickOn("dialog .primary")
	p.shows("The server did not respond.")
	p.clickOn("dialog .primary")
	const message = `document.querySelector("dialog .error:not([hidden])")?.innerText`
	p.until(`!(` + message + ` ?? "did not respond").includes("did not respond")`)
	if got := evaluate[string](p, message); strings.Contains(got, "may have succeeded") {
		t.Errorf("the dialog says: %s", got)
	}
}
