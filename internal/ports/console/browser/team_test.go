package browser

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/recipes"
)

const (
	firstLimits  = `{"rate":100,"account":12345678901234567891,"regions":["eu","us"]}`
	secondLimits = `{"rate":5,"account":12345678901234567891,"regions":["eu"]}`
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// troubledTeam requires logins and sets up the namespace pay with a deadlock, a failing service and
// a nearly full quota. It returns the token of its member alice, and a configuration.
func troubledTeam(t *testing.T) (client.Secret, *recipes.Config[json.RawMessage]) {
	ctx, cleanup := t.Context(), context.WithoutCancel(t.Context())
	dial := func(config client.Config) *client.Client {
		config.Servers, config.SessionTimeout = []string{server}, patience
		c, err := client.Dial(ctx, config)
		must(t, err)
		t.Cleanup(func() { must(t, c.Close(cleanup)) })
		return c
	}
	root := dial(client.Config{User: "root", Password: client.NewSecret("secret")})
	spec := admin.NamespaceSpec{Namespace: access.Namespace{Name: "pay", Sessions: 50}, Bytes: 64 << 10}
	must(t, cmp.Or(admin.NamespacesOf(root).Create(ctx, spec), admin.UsersOf(root).Put(ctx, "alice", "pay"),
		admin.UsersOf(root).Put(ctx, "pay-app", "pay"), admin.Require(ctx, root, true)))
	t.Cleanup(func() {
		_, err := root.DeleteTree(cleanup, access.NamespacePath("pay"))
		must(t, cmp.Or(err, admin.UsersOf(root).Delete(cleanup, "alice"), admin.UsersOf(root).Delete(cleanup, "pay-app"),
			admin.NamespacesOf(root).Delete(cleanup, "pay"), admin.Require(cleanup, root, false)))
	})
	token, err := admin.UsersOf(root).NewToken(ctx, "alice", "default", time.Hour)
	must(t, err)

	appToken, err := admin.UsersOf(root).NewToken(ctx, "pay-app", "default", time.Hour)
	must(t, err)

	var workers []*client.Client
	locks := []string{"/locks/ledger", "/locks/invoices"}
	for i, name := range []string{"billing", "refunds"} {
		c, err := dial(client.Config{Token: appToken, Name: name}).Namespace(ctx, "pay")
		must(t, err)
		_, err = recipes.NewLock(c, locks[i]).Acquire(ctx)
		must(t, err)
		workers = append(workers, c)
	}
	var waiting sync.WaitGroup
	t.Cleanup(waiting.Wait)
	for i, c := range workers {
		waiting.Go(func() { _, _ = recipes.NewLock(c, locks[1-i]).Acquire(ctx) }) // until the test ends
	}
	c := workers[0]
	create(t, c, "/archive/deep/receipts", string(make([]byte, 60<<10)))
	create(t, c, "/services/checkout/a", `{"address":"10.120.130.140:18080","tags":["eu"]}`)
	create(t, c, "/services/checkout/b", `{"address":"10.120.130.141:18080","health":"critical","note":"no database"}`)
	create(t, c, "/services/rates/a", `{"address":"10.0.0.3:80"}`)
	config := recipes.NewConfig[json.RawMessage](c, "/config/limits")
	_, err = config.Set(ctx, json.RawMessage(firstLimits), recipes.WithComment("initial limits"))
	must(t, err)
	return token, config
}

// fits fails if the page or its menu scrolls sideways on a phone or a desktop. It saves screenshots in the
// directory that CONSOLE_SCREENSHOTS names, if any.
func (p *tab) fits(name string) {
	p.Helper()
	for _, width := range []int64{390, 1280} {
		p.do(chromedp.EmulateViewport(width, 900))
		overflow, err := chromedp.Run(p.ctx, chromedp.Evaluate[int](`Math.ceil(Math.max(document.documentElement.scrollWidth,
			document.querySelector("#pages a:last-child").getBoundingClientRect().right)) - innerWidth`))
		if must(p.T, err); overflow > 0 {
			p.Errorf("%s is %d px too wide at %d px", name, overflow, width)
		}
		if dir := os.Getenv("CONSOLE_SCREENSHOTS"); dir != "" {
			image, err := chromedp.Run(p.ctx, chromedp.CaptureScreenshot())
			must(p.T, cmp.Or(err, os.WriteFile(filepath.Join(dir, fmt.Sprintf("%s-%d.png", name, width)), image, 0o644)))
		}
	}
}

// Not parallel: it requires logins on the shared server.
func TestTeamMemberSeesProblemsAndRollsBack(t *testing.T) {
	token, config := troubledTeam(t)
	p := open(t, "")
	p.fill("input[name=user]", "alice")
	p.do(chromedp.SetValue(chromedp.CSS("input[name=password]"), token.Reveal()))
	p.clickOn("dialog .primary")
	p.shows("3 problems", "Deadlock: 2 sessions wait for each other", "billing waits for /locks/invoices",
		"Service checkout: 1 of 2 failing", "Quota of this namespace is 94% used")
	p.until(`location.search === "?namespace=pay" && !/no permission|Not fully checked|Reading/.test(document.body.innerText)`)

	p.click("Config")
	p.click("limits")
	p.click("Edit")
	p.do(chromedp.SetValue(chromedp.CSS("textarea"), secondLimits))
	p.click("Save")
	p.shows("Current value, version 2", `-   "rate": 100,`, `+   "rate": 5,`)
	p.fits("config")
	p.click("Roll back")
	p.shows("Roll back to version 1?", `+   "rate": 100,`)
	p.fits("rollback")
	p.clickOn("dialog .danger")
	p.shows("Current value, version 3", "rollback to version 1")
	history, err := config.History(t.Context())
	if must(t, err); len(history) != 3 || string(history[0].Value) != firstLimits || string(history[1].Value) != secondLimits || history[0].User != "alice" {
		t.Errorf("history: %+v", history)
	}

	p.click("Services")
	p.shows("1 of 2 failing", "1 passing")
	p.fits("services")
	p.do(chromedp.SendKeys(chromedp.CSS("main select"), "F"))
	p.until(`document.querySelectorAll("tbody tr").length === 1`)
	p.click("checkout")
	p.shows("critical: no database")
	p.fits("service")

	p.click("Sessions")
	p.until(`/refunds\s+pay-app/.test(document.body.innerText) && !document.body.innerText.includes("root")`)
	p.click("Nodes")
	p.until(`document.querySelector("[role=treeitem]")`) // the previous page has a search field too
	p.fill("input[type=search]", "receipt")
	p.shows("/archive/deep/receipts")
	p.fits("nodes")
	p.click("Overview")
	p.shows("3 problems", "Mean latency", "1 server")
	p.fits("overview")

	p.click("/locks/invoices") // the sessions belong to another user
	p.shows("Deadlock: 2 sessions wait for each other", "Cancelling one wait ends the deadlock")
	p.fits("deadlock")
	p.click("Cancel wait")
	p.clickOn("dialog .danger")
	p.until(`!/Deadlock/.test(document.body.innerText) && /holds/.test(document.body.innerText)`)
	p.logOut()
}
