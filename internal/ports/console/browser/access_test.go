package browser

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
)

// offers waits until the page's visible buttons for changes have exactly these labels.
func (p *tab) offers(labels ...string) {
	p.Helper()
	p.until(fmt.Sprintf(`[...document.querySelectorAll("[data-writes]")].filter((b) => b.checkVisibility({visibilityProperty: true}))
		.map((b) => b.textContent).join() === %q`, strings.Join(labels, ",")))
}

// grant replaces the grants of the user web, given in the format of a role record.
func grant(t *testing.T, root *client.Client, lines ...string) {
	t.Helper()
	grants, err := access.ParseRole("app", strings.Join(lines, "\n"))
	must(t, cmp.Or(err, admin.RolesOf(root).Put(t.Context(), "app", grants...)))
}

func TestAdministratorIsNotOfferedWhatTheServerRejects(t *testing.T) {
	t.Parallel()
	in, base := startSecured(t, 1, "/app")
	root := in.dial("root", "operator")
	create(t, root, "/app/member", "", client.Ephemeral())
	create(t, root, "/copies/other", "")
	start := wire.Checkpoint{Next: "/"}
	must(t, plumbing.Mirror(t.Context(), root, wire.MirrorCommand{Action: wire.MirrorStart, Path: "/copies/standby",
		Batch: wire.MirrorBatch{Source: wire.Cluster{1}, Path: "/app", From: start, To: start}}))
	p := openURL(t, base+"nodes")
	p.logIn("root")
	for _, c := range []struct {
		path, reason string
		offered      []string
	}{
		{"coxswain/access", "Delete: /coxswain is reserved", nil},
		{"coxswain/access/users", "Delete: /coxswain is reserved", nil},
		{"app/member", "cannot have children", []string{"Edit", "Delete", "Change"}},
		{"copies", "read-only", []string{"Edit", "New child", "Change"}},
		{"copies/standby/new", "does not exist", nil},
		{"", "the root cannot be deleted", []string{"Edit", "New child", "Change"}},
	} {
		t.Run(c.path, func(t *testing.T) {
			p := openURL(t, base+"nodes/"+c.path)
			p.shows(c.reason)
			p.offers(c.offered...)
		})
	}

	// A write opens the console's session.
	p.click("New child")
	p.fill("dialog input", "written")
	p.click("Create")
	p.until(`location.hash === "#/nodes/written"`)
	p.click("Sessions")
	p.do(chromedp.Click(`//tr[contains(., "HTTP client at")]//a`))
	p.shows("The console makes your changes in this session")
	p.offers()
}

func TestConfinedUserIsOfferedOnlyPermittedActions(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	in, base := startSecured(t, 1, "/teams/pay")
	root := in.dial("root", "operator")
	for name, keep := range map[string]int{"pay": 3, "short": 2} {
		config := recipes.NewConfig(root, "/config/"+name, recipes.WithHistory[int](keep))
		must(t, cmp.Or(errorOf(config.Set(ctx, 1)), errorOf(config.Set(ctx, 2))))
	}
	failJob(t, root, "/queues/work", "/queues/dead")
	create(t, root, "/tree/top/a/b", "")
	p := openURL(t, base+"config")
	p.logIn("web")
	for _, c := range []struct {
		grants, page, loaded string
		offered              []string
	}{
		{"cdrwa /teams/pay", "config", "Only the nodes that you may read", nil},
		{"rw /config/pay", "config", "Versions kept", nil},
		{"rw /config/pay", "config/pay", "History", nil},
		{"rw /config/pay", "config/pay?edit", "History", nil},
		{"rw /config/pay", "nodes/config/pay", "see its history", nil},
		{"crw /config", "config", "Versions kept", []string{"New configuration"}},
		{"crw /config", "config/pay", "History", []string{"Edit", "Roll back"}},
		{"crw /config", "config/short", "History", nil}, // a new version would drop the oldest
		{"cdrw /tree/top", "nodes/tree/top", "About this node", []string{"Edit", "New child"}},
		{"cdrw /tree/top", "nodes/tree/top/a", "About this node", []string{"Edit", "New child", "Delete"}},
		{"cr /tree/new", "nodes/tree/new", "does not exist", []string{"Create it"}},
		{"r /queues", "queues/queues/dead", "Attempt 3", nil},
		{"cdr /queues/dead", "queues/queues/dead", "after failing in", []string{"Pause", "Remove"}},
		{"cdr /queues", "queues/queues/dead", "Attempt 3", []string{"Pause", "Retry", "Remove"}},
	} {
		t.Run(c.grants+" "+c.page, func(t *testing.T) {
			grant(t, root, c.grants)
			p := openURL(t, base+c.page)
			p.shows(c.loaded)
			p.offers(c.offered...)
		})
	}
	grant(t, root, "crw /config/pay")
	p.click("New configuration")
	p.until(`document.querySelector("dialog input")?.value === "pay/"`)
	p.fill("dialog input", "elsewhere")
	p.click("Continue")
	p.shows("You cannot create this configuration")
}

func TestAnonymousUserIsNotOfferedToEndAUsersSession(t *testing.T) {
	t.Parallel()
	in, base := startSecured(t, 1, "/app")
	root := in.dial("root", "operator")
	must(t, admin.Require(t.Context(), root, false))
	must(t, errorOf(recipes.NewLock(root, "/locks/owned").Acquire(t.Context())))
	p := openURL(t, base+"locks/locks/owned")
	p.until(`document.querySelector("tr.holds") && document.body.matches(".open")`)
	p.offers()
}

func TestNodePageSaysWhoHasAccess(t *testing.T) {
	t.Parallel()
	in, base := startSecured(t, 1, "/app")
	root := in.dial("root", "operator")
	must(t, admin.NamespacesOf(root).Create(t.Context(), admin.NamespaceSpec{Namespace: access.Namespace{Name: "pay"}}))
	create(t, root, "/namespaces/pay/key", "", client.WithACL(access.List{{Perms: access.Read, ID: access.Anyone}}))
	p := openURL(t, base+"nodes/app")
	p.logIn("root")
	p.click("Change")
	p.shows("users whose roles cover this path, keep their access")
	p.fill("dialog textarea", "user:root:rw")
	p.clickOn("dialog .primary")
	p.until(`/Administrators\s+Users with a role that covers this path\s+app: cdrwa \/app\s+Those in its access list\s+user:root:rw/.test(document.body.innerText)`)
	p.fits("access")
	reserved := openURL(t, base+"nodes/coxswain/access")
	reserved.until(`document.querySelector("[aria-label=Access] ul")?.innerText === "Administrators"`)
	for _, url := range []string{base + "nodes/namespaces/pay/key", strings.Replace(base, "#", "?namespace=pay#", 1) + "nodes/key"} {
		p := openURL(t, url)
		p.shows("Access lists are ignored in a namespace, including this node's", "world:anyone:r")
		p.offers("Edit", "New child", "Delete")
	}
}

// The test is not parallel, because another one logs the shared browser in as an administrator.
func TestACLChangeAsksBeforeLockingOut(t *testing.T) {
	c := connect(t, "other")
	create(t, c, "/lockout", "")
	t.Cleanup(func() { must(t, c.Delete(context.WithoutCancel(t.Context()), "/lockout")) })
	p := open(t, "#/nodes/lockout")
	p.click("Change")
	for _, list := range []string{"world:anyone:read", "world:anyone:cdwa", "user:bob:ra,world:anyone:r", "user:bob:rw"} {
		p.fill("dialog textarea", list)
		p.until(`!document.querySelector("dialog .critical")`)
		p.clickOn("dialog .primary")
		p.shows("This list locks you out.", "add world:anyone:ra", "Not saved yet")
	}
	p.fits("lockout")
	if list, _, err := c.ACL(t.Context(), "/lockout"); list != nil || err != nil {
		t.Fatalf("saved %v, %v", list, err)
	}
	p.fill("dialog textarea", "user:bob:rw\nworld:anyone:all")
	p.clickOn("dialog .primary")
	p.until(`!document.querySelector("dialog") && document.body.innerText.includes("world:anyone:cdrwa")`)

	p.click("Change")
	p.fill("dialog textarea", "world:anyone:r")
	p.clickOn("dialog .primary")
	p.clickOn("dialog input[type=checkbox]")
	p.clickOn("dialog .primary")
	p.shows("Change access: ")
}

func TestLogoutEndsCookieAndClearsOtherTabs(t *testing.T) {
	t.Parallel()
	in, base := startSecured(t, 1, "/app")
	create(t, in.app, "/app/secret", "hunter2")
	p := openURL(t, base+"sessions")
	p.logIn("web")
	editor := openURL(t, base+"nodes/app/secret")
	editor.click("Edit")
	editor.fill("textarea", "hunter3")

	url := strings.TrimSuffix(base, "console/#/") + "v1/nodes/app/secret"
	jar, err := chromedp.Call(p.ctx, network.GetCookies, network.GetCookiesParams{URLs: []string{url}})
	must(t, err)
	readWithCopy := func(want int) {
		t.Helper()
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		must(t, err)
		for _, c := range jar.Cookies {
			request.AddCookie(&http.Cookie{Name: c.Name, Value: c.Value})
		}
		response, err := http.DefaultClient.Do(request)
		must(t, err)
		defer response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("the copied cookie got %s, want %d", response.Status, want)
		}
	}
	readWithCopy(http.StatusOK)
	p.click("Log out")
	p.shows("This logs out all tabs, and discards 1 unsaved draft.")
	p.fits("logout")
	p.click("Cancel")
	p.until(`!document.querySelector("dialog")`)
	editor.until(`document.querySelector("textarea").value === "hunter3"`)
	readWithCopy(http.StatusOK)
	p.click("Log out")
	editor.reloads(func() { p.clickOn("dialog .danger") })
	readWithCopy(http.StatusUnauthorized)
	editor.shows("Password or token")
	editor.until(`!document.querySelector("textarea") && !document.body.innerText.includes("hunter")`)
}

func TestRevokedGrantClosesEditor(t *testing.T) {
	t.Parallel()
	in, base := startSecured(t, 1, "/app", "/other")
	p := openURL(t, base+"nodes/app")
	p.logIn("web")
	p.click("Edit")
	p.until(`document.querySelector("textarea")`)
	grant(t, in.dial("root", "operator"), "r /other")
	p.until(`!document.querySelector("textarea")`)
}
