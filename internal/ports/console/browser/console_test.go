package browser

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/recipes"
)

func TestANodeIsEdited(t *testing.T) {
	t.Parallel()
	c := connect(t, "editor")
	create(t, c, "/edit/json", `{"host":"a","id":12345678901234567890}`)
	p := open(t, "#/nodes/edit/json")
	p.shows(`"id": 12345678901234567890`, "Edit")
	p.click("Edit")
	p.fill("textarea", `{"host": "b", "id": 12345678901234567891`)
	p.click("Save")
	p.shows("This is not valid JSON")
	p.press("}")
	p.click("Save")
	p.shows(`"host": "b"`)
	if n, err := c.Get(t.Context(), "/edit/json"); err != nil || string(n.Data) != `{"host":"b","id":12345678901234567891}` {
		t.Errorf("it was saved as %s, %v: one line stays one line, and numbers stay as they are", n.Data, err)
	}
}

func TestTwoPeopleEditANode(t *testing.T) {
	t.Parallel()
	c := connect(t, "other")
	create(t, c, "/race", "one\ntwo")
	p := open(t, "#/nodes/race")
	p.click("Edit")
	p.fill("textarea", "one\nmine")
	if _, err := c.Set(t.Context(), "/race", []byte("one\ntheirs")); err != nil {
		t.Fatal(err)
	}
	p.click("Save")
	p.shows("Not saved: this node was changed while you edited it.", "You edited version 0. The latest is version 1", "Theirs, version 1", "theirs")
	if n, err := c.Get(t.Context(), "/race"); err != nil || string(n.Data) != "one\ntheirs" {
		t.Errorf("%s, %v", n.Data, err)
	}
	p.click("Save over version 1")
	p.until(`!document.querySelector("textarea") && document.querySelector("pre")?.innerText.includes("mine")`)
}

// The new node has the same version, as a changed one can after a restore.
func TestEditorKeepsRecreatedNode(t *testing.T) {
	t.Parallel()
	c := connect(t, "other")
	create(t, c, "/recreated", "old")
	p := open(t, "#/nodes/recreated")
	p.click("Edit")
	p.fill("textarea", "mine")
	if _, err := c.Multi(t.Context(), client.DeleteOp("/recreated"), client.CreateOp("/recreated", []byte("theirs"))); err != nil {
		t.Fatal(err)
	}
	p.click("Save")
	p.shows("Not saved: this node was changed while you edited it.", "theirs")
}

func TestNodesAreCreatedAndDeleted(t *testing.T) {
	t.Parallel()
	create(t, connect(t, "creator"), "/garden/old/leaf", "")
	p := open(t, "#/nodes/garden")
	p.click("New child")
	p.fill("dialog input", "tree/branch")
	p.click("Create")
	p.until(`location.hash === "#/nodes/garden/tree/branch"`)
	p.click("garden")
	p.click("Delete")
	p.clickOn("dialog input[type=checkbox]")
	p.clickOn("dialog .danger")
	p.until(`location.hash === "#/nodes/" && ![...document.querySelectorAll("[role=treeitem]")].some((item) => item.innerText.includes("garden"))`)
}

func TestALockMovesAndASessionIsEnded(t *testing.T) {
	t.Parallel()
	stuck, next := connect(t, "stuck-worker"), connect(t, "next-worker")
	if _, err := recipes.NewLock(stuck, "/locks/report").Acquire(t.Context()); err != nil {
		t.Fatal(err)
	}
	got := make(chan error, 1)
	go func() {
		_, err := recipes.NewLock(next, "/locks/report").Acquire(t.Context())
		got <- err
	}()
	p := open(t, "")
	// The headline is the second one while another test has unreadable nodes.
	p.until(`/All is well|No problems found/.test(document.querySelector("h1")?.innerText)`)
	p.shows("Longest waits", "/locks/report", "stuck-worker")
	p.click("/locks/report")
	p.until(`document.querySelector("tr.holds")?.innerText.includes("stuck-worker") && document.querySelectorAll("tbody tr").length === 2`)
	p.clickOn("tr.holds button")
	p.shows("End this session?", "Its 1 ephemeral node will be deleted")
	p.clickOn("dialog .danger")
	p.until(`document.querySelector("tr.holds")?.innerText.includes("next-worker")`)
	if err := <-got; err != nil {
		t.Error(err)
	}
	p.visit("#/sessions/" + stuck.Session().ID.String())
	p.shows("This session has ended.")
}

func TestEtcdKeyLinksToItsLease(t *testing.T) {
	t.Parallel()
	for _, call := range [][2]string{{"lease/grant", `{"ID":255,"TTL":600}`}, {"kv/put", `{"key":"L2FwcC9hIMOk","lease":255}`}} {
		callEtcd(t, call[0], call[1])
	}
	p := open(t, "#/nodes/etcd/keys/.~app.~a!20%7Dc3%7Da4")
	p.shows("/app/a ä")
	p.shows("Lease")
	p.click("00000000000000ff")
	p.shows("Expires after")
	p.visit("#/locks/etcd/keys")
	p.shows("etcd lease 00000000000000ff")
}

// Not parallel: a failing service changes the overview.
func TestFailingServicesComeFirst(t *testing.T) {
	registry := recipes.NewRegistry(connect(t, "services"), "/services")
	for _, id := range []string{"a", "b"} {
		instance, err := registry.Register(t.Context(), recipes.Service{Name: "shop", ID: id, Address: "10.0.0.1:80"})
		if err != nil {
			t.Fatal(err)
		}
		if id == "b" {
			instance.Fail("no database")
		}
	}
	p := open(t, "#/services")
	p.shows("1 of 2 failing")
	p.click("shop")
	p.until(`document.querySelector("tbody tr")?.innerText.includes("critical: no database")`)
}

// Who may not change a node sees no buttons for it.
func TestButtonsAreForThoseWhoMay(t *testing.T) {
	t.Parallel()
	c := connect(t, "owner")
	create(t, c, "/guarded", "the data", client.WithACL(access.List{{Perms: access.Read, ID: access.Anyone}}))
	p := open(t, "#/nodes/guarded")
	p.shows("the data", "world:anyone:r")
	p.until(`![...document.querySelectorAll("main button")].some((b) => /Edit|New child/.test(b.textContent))`)
	p.click("Log in")
	p.fill("input[name=user]", "root")
	p.fill("input[name=password]", "wrong")
	p.clickOn("dialog .primary")
	p.shows("login failed")
	p.fill("input[name=password]", "secret")
	p.clickOn("dialog .primary")
	p.shows("Log out", "Edit", "New child")
	p.click("Change")
	p.fill("dialog textarea", "user:root:rw\nnonsense")
	p.clickOn("dialog .primary")
	p.shows("SCHEME:NAME:PERMISSIONS")
	p.fill("dialog textarea", "world:anyone:rw")
	p.clickOn("dialog .primary")
	p.shows("world:anyone:rw")
}

// Names are text, in every script, and whatever they look like.
//
// The test is not parallel, because other tests' nodes would move the rows that it clicks on.
func TestNamesAreText(t *testing.T) {
	c := connect(t, "<b>bold</b>\x1b[31m")
	names := []string{"<img src=x onerror=document.title='broken'>", "日本語", "עברית", "a?b#c%2F&d", "☃", "' \" `"}
	for _, name := range names {
		create(t, c, "/names/"+name, "the data of "+name)
	}
	p := open(t, "#/nodes/names")
	p.shows(names...)
	for _, name := range names {
		p.clickOn(chromedp.CSS(fmt.Sprintf(`[role=treeitem][data-key=%q]`, "/names/"+name)))
		p.shows("the data of " + name)
	}
	p.visit("#/sessions")
	p.shows(`<b>bold</b>\u001b[31m`)
	p.until(`!document.querySelector("main img, main b") && document.title.startsWith("Sessions")`)
}

func TestOneHundredThousandChildrenAndOneMebibyte(t *testing.T) {
	t.Parallel()
	c := connect(t, "many")
	create(t, c, "/many", "")
	for i := range 100 {
		var ops []client.Op
		for j := range 1000 {
			ops = append(ops, client.CreateOp(fmt.Sprintf("/many/%05d", i*1000+j), nil))
		}
		if _, err := c.Multi(t.Context(), ops...); err != nil {
			t.Fatal(err)
		}
	}
	create(t, c, "/large", strings.Repeat("0123456789abcde\n", 1<<16))
	p := open(t, "#/nodes/many")
	p.until(`document.querySelector("[role=treeitem][aria-setsize='100000']")`)
	p.do(chromedp.Focus(chromedp.CSS("[role=tree]")))
	p.press(kb.ArrowRight, "9") // to the first child, and to the next one whose name begins with a 9
	p.until(`document.querySelector(".active")?.innerText.includes("90000") && document.querySelectorAll("[role=treeitem]").length < 200`)
	p.fill("input[type=search]", "4242")
	p.shows("04242", "14242", "42420")
	create(t, c, "/many/new-4242", "") // seen without a reload
	p.shows("new-4242")

	p.visit("#/nodes/large")
	p.until(`document.querySelector("pre")?.textContent.length > 1000000`)
}

// From the address bar to a saved change with the keyboard alone.
func TestKeyboard(t *testing.T) {
	t.Parallel()
	c := connect(t, "keys")
	create(t, c, "/keyboard/a", "")
	create(t, c, "/keyboard/b", "before")
	p := open(t, "#/nodes")
	p.shows("keyboard")
	p.press("/")
	p.until(`document.activeElement.type === "search"`)
	p.press(kb.Tab)
	p.until(`document.activeElement.getAttribute("role") === "tree"`)
	active := func(name string) {
		t.Helper()
		p.until(fmt.Sprintf(`document.getElementById(document.activeElement.getAttribute("aria-activedescendant"))?.dataset.key === %q`, name))
	}
	p.press("k", "e", "y")
	active("/keyboard")
	p.press(kb.ArrowRight)
	p.shows("b")
	p.until(`document.querySelector("[data-key='/keyboard/b']")`)
	p.press(kb.ArrowRight, kb.ArrowDown)
	active("/keyboard/b")
	p.press(kb.Enter)
	p.shows("before", "Edit")
	p.press(kb.Tab, kb.Tab, kb.Tab) // over the links to the nodes above
	p.until(`document.activeElement.textContent === "Edit"`)
	p.press(kb.Enter)
	p.until(`document.activeElement.tagName === "TEXTAREA"`)
	p.press("+", kb.Tab, kb.Enter)
	p.until(`document.querySelector("pre")?.innerText.includes("+")`)
	p.until(`document.activeElement.textContent === "Edit"`)
}

// TestAccessibility asks axe, whose file AXE names, about each page.
func TestAccessibility(t *testing.T) {
	t.Parallel()
	axe, err := os.ReadFile(os.Getenv("AXE"))
	if err != nil {
		t.Skip("AXE is not the path of axe.min.js: make console-test gets it")
	}
	c := connect(t, "checked")
	create(t, c, "/checked/json", `{"a":1}`)
	if _, err := recipes.NewLock(c, "/locks/checked").Acquire(t.Context()); err != nil {
		t.Fatal(err)
	}
	create(t, c, "/config/checked", `{"a":1}`)
	create(t, c, "/config/checked/.schema", `{"required":["b"]}`)
	job, err := recipes.NewQueue(c, "/queues/checked").PutAfter(t.Context(), patience, []byte("job"))
	must(t, err)
	id := c.Session().ID.String()
	p := open(t, "")
	if _, err := chromedp.Call(p.ctx, page.SetBypassCSP, page.SetBypassCSPParams{Enabled: true}); err != nil { // axe is no script of the page
		t.Fatal(err)
	}
	p.do(chromedp.Reload())
	for _, address := range []string{"", "#/nodes/checked/json", "#/locks", "#/locks/locks/checked", "#/queues", "#/queues/queues/checked", "#/queues/queues/checked?job=" + job, "#/config/checked?edit", "#/sessions", "#/sessions/" + id, "#/services", "#/config", "#/config/checked", "#/nodes/none"} {
		p.visit(address)
		p.until(`document.querySelector("h1") && !document.body.innerText.includes("Reading…")`)
		found, err := chromedp.Run(p.ctx, chromedp.Evaluate[[]string](`if (!window.axe) { `+string(axe)+` }
			axe.run().then(({violations}) => violations.flatMap((v) => v.nodes.map((n) => v.impact + ": " + v.help + ": " + n.html)))`, chromedp.EvalAwaitPromise))
		if err != nil {
			p.fail(err)
		}
		for _, problem := range found {
			t.Errorf("%s: %s", address, problem)
		}
	}
}

// Not parallel: it requires logins on the shared server. To run it in a real window, set
// CONSOLE_WINDOW=1, with xvfb-run if there is no display.
func TestLoginFormOnSecuredCluster(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	root, err := client.Dial(ctx, client.Config{Servers: []string{server}, User: "root", Password: client.NewSecret("secret")})
	must(err)
	defer root.Close(ctx)
	for _, prefix := range []string{"1f__lock__", "2f__lock__"} {
		create(t, root, "/locks/kazoo/"+prefix, "", client.Ephemeral(), client.Sequential())
	}
	must(admin.RolesOf(root).Put(ctx, "locks", access.Grant{Perms: access.Read, Pattern: "/locks"}))
	must(admin.UsersOf(root).Put(ctx, "bob", "locks"))
	must(admin.UsersOf(root).SetPassword(ctx, "bob", client.NewSecret("password")))
	must(admin.Require(ctx, root, true))
	defer func() { must(admin.Require(ctx, root, false)) }()

	p := open(t, "#/locks")
	p.fill("input[name=user]", "bob")
	p.fill("input[name=password]", "password")
	p.clickOn("dialog .primary")
	p.shows("/locks/kazoo")
	p.clickOn("td a.path")
	p.shows("1f__lock__", "holds", "waits", "not visible to you")
	p.logOut()
}

// logOut drops the login cookie, which all tabs share.
func (p *tab) logOut() {
	_, err := chromedp.Run(p.ctx, chromedp.Evaluate[bool](`fetch("logout", {method: "POST"}).then((r) => r.ok)`, chromedp.EvalAwaitPromise))
	must(p.T, err)
}
