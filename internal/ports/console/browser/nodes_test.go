package browser

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
)

func wantData(t *testing.T, c *client.Client, path, want string) {
	t.Helper()
	if n, err := c.Get(t.Context(), path); err != nil || string(n.Data) != want {
		t.Errorf("%s has %q, %v; want %q", path, n.Data, err, want)
	}
}

func wantAbsent(t *testing.T, c *client.Client, path string) {
	t.Helper()
	if _, exists, err := c.Exists(t.Context(), path); exists || err != nil {
		t.Errorf("%s exists: %t, %v", path, exists, err)
	}
}

func recreate(t *testing.T, c *client.Client, path, data string) {
	t.Helper()
	must(t, errorOf(c.Multi(t.Context(), client.DeleteTreeOp(path), client.CreateOp(path, []byte(data)))))
}

// The editor hides newer values, which a delete would treat as seen.
func TestDeleteIsNotOfferedWhileEditing(t *testing.T) {
	t.Parallel()
	create(t, connect(t, "other"), "/hidden-by-editor", "old")
	p := open(t, "#/nodes/hidden-by-editor")
	p.click("Edit")
	p.until(`document.querySelector(".title .actions").innerText.trim() === "New child"`)
}

func TestDeleteDoesNotCallTTLNodesInUse(t *testing.T) {
	t.Parallel()
	create(t, connect(t, "other"), "/expiring/marker", "", client.TTL(time.Hour))
	p := open(t, "#/nodes/expiring")
	p.click("Delete")
	p.shows("1 node has a TTL")
	p.until(`document.querySelector("dialog .critical") === null`)
}

func TestDeleteKeepsWhatTheDialogDidNotShow(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ existing, changed, message string }{
		"child":      {"/a", "/b", "/b was added"},
		"grandchild": {"/a/b", "/a/c", "/a/c was added"},
		"value":      {"/a", "/a", "/a has changed"},
		"leaf":       {"", "/a", "/a was added"},
		"leaf-value": {"", "", " has changed"},
	} {
		t.Run(name, func(t *testing.T) {
			other, root := connect(t, "other"), "/doomed/"+name
			create(t, other, root+c.existing, "old")
			p := open(t, "#/nodes"+root)
			p.click("Delete")
			p.shows("Delete this node?")
			if c.existing != "" {
				p.shows(c.existing[1:] + "  (3 B)")
				p.clickOn("dialog input[type=checkbox]")
			}
			create(t, other, root+c.changed, "", client.IfAbsent())
			must(t, errorOf(other.Set(t.Context(), root+c.changed, []byte("new"))))
			p.clickOn("dialog .danger")
			p.shows("Nothing was deleted, because " + root + c.message)
			wantData(t, other, root+c.changed, "new")
		})
	}
}

// The change comes after the last listing, so only the transaction's guards can detect it.
func TestLargeDeleteStopsAtConcurrentChange(t *testing.T) {
	t.Parallel()
	c := connect(t, "large")
	var ops []client.Op
	for i := range 700 {
		ops = append(ops, client.CreateOp(fmt.Sprintf("/batched/%03d", i), nil, client.Parents()))
	}
	must(t, errorOf(c.Multi(t.Context(), ops...)))
	p := open(t, "#/nodes/batched")
	p.click("Delete")
	p.shows("Also delete the 700 nodes below it", "several transactions")
	p.clickOn("dialog input[type=checkbox]")
	evaluate[bool](p, `((send) => !!(window.fetch = async (url, options) => {
		if (url.includes("transactions")) {
			window.fetch = send;
			await send("../v1/nodes/batched/699/late", {method: "PUT", headers: options.headers, body: "new"});
		}
		return send(url, options);
	}))(fetch)`)
	p.clickOn("dialog .danger")
	p.shows("Stopped after 500 nodes, because /batched/699/late was added")
	wantData(t, c, "/batched/699/late", "new")
	p.click("Cancel")
	p.until(`!document.querySelector("dialog")`)
	p.click("Delete")
	p.clickOn("dialog input[type=checkbox]")
	p.clickOn("dialog .danger")
	p.until(`location.hash === "#/nodes/"`)
	wantAbsent(t, c, "/batched")
}

func TestConflictMarksDeletedLineAndNeedsAClick(t *testing.T) {
	t.Parallel()
	c := connect(t, "other")
	create(t, c, "/lines", "one\ntwo\nthree")
	p := open(t, "#/nodes/lines")
	p.click("Edit")
	p.fill("textarea", "one\ntwo\nthree\nmine")
	must(t, errorOf(c.Set(t.Context(), "/lines", []byte("one\nthree"))))
	save := chromedp.KeyEvent(kb.Enter, chromedp.KeyModifiers(kb.ModifierCtrl))
	p.do(save)
	p.until(`document.querySelector(".note del")?.innerText === "- two"`)
	p.shows("Changes to version 1, if you save", "+ two", "+ mine")
	p.do(save)
	// Saving would disable the button at once.
	if evaluate[bool](p, `(() => {
		const button = document.querySelector(".editor .primary");
		button?.dispatchEvent(new MouseEvent("click", {detail: 2}));
		return !button || button.disabled;
	})()`) {
		t.Error("a repeated Ctrl+Enter or a double click has saved")
	}
	wantData(t, c, "/lines", "one\nthree")
}

func TestDraftIsAnnouncedAndBelongsToItsNode(t *testing.T) {
	t.Parallel()
	c := connect(t, "other")
	create(t, c, "/drafted", "old")
	p := open(t, "#/nodes/drafted")
	p.click("Edit")
	p.fill("textarea", "my text")
	p.click("Locks")
	p.until(`!document.querySelector("textarea")`)
	p.visit("#/nodes/drafted")
	p.shows("You have an unsaved draft of this node", "my text")
	recreate(t, c, "/drafted", "new data")
	p.shows("unsaved draft of a deleted node", "my text", "new data")
	p.click("Edit")
	p.until(`document.querySelector("textarea")?.value === "new data"`)
	p.click("Discard")
	p.click("Discard draft")
	p.until(`!document.body.innerText.includes("my text")`)
}

func TestNameCannotLeaveItsParent(t *testing.T) {
	t.Parallel()
	c := connect(t, "other")
	create(t, c, "/other", "")
	p := open(t, "#/nodes/other")
	for _, name := range []string{"../escaped", "./escaped", "a/../../escaped"} {
		p.click("New child")
		p.fill("dialog input", name)
		p.click("Create")
		p.shows("cannot contain the names . or ..")
		p.click("Cancel")
		p.until(`!document.querySelector("dialog")`)
	}
	wantAbsent(t, c, "/escaped")
	wantAbsent(t, c, "/other/escaped")
	p.visit("#/nodes/none/../other")
	p.shows("cannot contain the names . or ..")
}

func TestJSONKeepsItsLayout(t *testing.T) {
	t.Parallel()
	c := connect(t, "other")
	const spaced, indented = `{"a": 1, "b": [1, 2]}`, "{\n    \"b\": [1, 2]\n}"
	create(t, c, "/layout/spaced", spaced)
	create(t, c, "/layout/indented", indented)
	p := open(t, "#/nodes/layout/spaced")
	p.click("Edit")
	p.click("Save")
	p.shows("There were no changes to save")
	wantData(t, c, "/layout/spaced", spaced)

	p = open(t, "#/nodes/layout/indented")
	p.click("Edit")
	p.until(`document.activeElement.tagName === "TEXTAREA"`)
	p.press(" ")
	p.click("Save")
	p.until(`!document.querySelector("textarea")`)
	wantData(t, c, "/layout/indented", indented+" ")
}

func TestACLEditKeepsConcurrentChange(t *testing.T) {
	t.Parallel()
	c := connect(t, "other")
	create(t, c, "/protected", "")
	everyone := access.List{{Perms: access.All, ID: access.Anyone}}
	for _, change := range []func(){
		func() { recreate(t, c, "/protected", "") }, // the ACL version stays 0
		func() { must(t, errorOf(c.SetACL(t.Context(), "/protected", everyone))) },
	} {
		p := open(t, "#/nodes/protected")
		p.shows("Everyone, because logins are not required")
		p.click("Change")
		p.fill("dialog textarea", "world:anyone:ra")
		change()
		p.clickOn("dialog .primary")
		p.shows("Nothing was saved, because someone else has made a change")
	}
}

func TestBlankNamesAreVisible(t *testing.T) {
	t.Parallel()
	c := connect(t, "other")
	for _, name := range []string{" ", "a ", "a b", "\u3000"} {
		create(t, c, "/a-blank/"+name, "")
	}
	p := open(t, "#/nodes/a-blank/%20")
	p.until(`[...document.querySelectorAll("[id^='node:/a-blank/'] .name")].map((e) => e.innerText).join() === "␣,a␣,a b,\\u3000"`)
	p.until(`document.querySelector("h1").innerText === "␣"`)
	p.fits("blank")
}

func TestPhoneOffersToCreateFromTheTree(t *testing.T) {
	t.Parallel()
	p := open(t, "#/nodes")
	p.do(chromedp.EmulateViewport(390, 800))
	p.click("New child")
	p.fill("dialog input", "from-phone")
	p.click("Create")
	p.until(`location.hash === "#/nodes/from-phone"`)
	p.visit("#/nodes")
	p.shows("from-phone")
	p.offers("New child")
	p.fits("tree")
}
