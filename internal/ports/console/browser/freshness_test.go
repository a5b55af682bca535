package browser

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/recipes"
)

// incident is a secured cluster, with a tab on each page of its first server's console.
type incident struct {
	*testing.T
	cluster *process.Cluster
	app     *client.Client // has the grants of the confined user
	tabs    []*tab
}

func TestEveryPageReportsOutagesAndResumes(t *testing.T) {
	for _, user := range []string{"root", "web"} {
		t.Run(user, func(t *testing.T) {
			in := startIncident(t, user)
			must(t, in.cluster.Pause(0))
			in.allReport("stall", "silent", "not responding")
			in.tabs[1].fits(user + "-stalled")
			must(t, in.cluster.Resume(0))
			in.allResume("after-stall")

			must(t, cmp.Or(in.cluster.Pause(1), in.cluster.Pause(2)))
			in.allReport("lost quorum", "isolated", "no quorum")
			in.tabs[0].fits(user + "-isolated")
			in.tabs[1].offers()
			must(t, cmp.Or(in.cluster.Resume(1), in.cluster.Resume(2)))
			in.allResume("after-quorum")

			must(t, in.cluster.Kill(0))
			in.allReport("kill", "silent", "not responding")
			must(t, cmp.Or(in.cluster.Run(0), in.cluster.WaitReady(t.Context(), 0)))
			in.tabs[0].logIn(user) // a restart ends all logins; the other tabs follow
			in.allResume("after-kill")
		})
	}
}

// startSecured starts a cluster with the user web, who is confined to paths. It also returns the
// address to which a page's route is appended.
func startSecured(t *testing.T, servers int, paths ...string) (in *incident, base string) {
	ctx, superUser := t.Context(), filepath.Join(t.TempDir(), "super-user")
	must(t, os.WriteFile(superUser, []byte("root:password\n"), 0o600))
	places, err := process.Loopback(servers)
	must(t, err)
	in = &incident{T: t}
	in.cluster, err = process.StartAt(ctx, binary, t.TempDir(), places, "--super-user-file", superUser)
	must(t, err)
	t.Cleanup(func() { must(t, in.cluster.Close()) })

	root := in.dial("root", "setup")
	var grants []access.Grant
	for _, path := range paths {
		create(t, root, path, "")
		grants = append(grants, access.Grant{Perms: access.All, Pattern: path})
	}
	must(t, cmp.Or(admin.RolesOf(root).Put(ctx, "app", grants...), admin.UsersOf(root).Put(ctx, "web", "app"),
		admin.UsersOf(root).SetPassword(ctx, "web", client.NewSecret("password")), admin.Require(ctx, root, true)))
	in.app = in.dial("web", "shop-1")
	return in, "http://" + places[0].Admin + "/console/#/"
}

func startIncident(t *testing.T, user string) *incident {
	in, base := startSecured(t, 3, "/app", "/services/shop", "/queues/app", "/config/app")
	create(t, in.app, "/app/primary", "")
	in.change("at-start")
	pages := [][2]string{
		{"overview", ""}, {"node", "nodes/app/primary"}, {"tree", "nodes/app/locks"}, {"locks", "locks"}, {"lock", "locks/app/job"},
		{"queues", "queues"}, {"queue", "queues/queues/app/mail"}, {"sessions", "sessions"}, {"session", "sessions/" + in.app.Session().ID.String()},
		{"services", "services"}, {"service", "services/shop"}, {"configs", "config"}, {"config", "config/app/flags"},
	}
	// Resizing is slow beside many polling tabs, so one tab checks all layouts first.
	t.Run("layout", func(t *testing.T) {
		p := openURL(t, base+"sessions")
		p.logIn(user)
		for _, page := range pages {
			show := fmt.Sprintf(`new Promise((done) => { onhashchange = () => done(true); location.href = %q; })`, base+page[1])
			must(t, errorOf(chromedp.Run(p.ctx, chromedp.Evaluate[bool](show, chromedp.EvalAwaitPromise))))
			p.shows("at-start")
			p.fits(user + "-" + page[0])
		}
	})
	for _, page := range pages {
		in.tabs = append(in.tabs, openURL(t, base+page[1]))
	}
	for _, p := range in.tabs {
		p.shows("at-start")
	}
	return in
}

func (in *incident) dial(user, name string) *client.Client {
	c, err := client.Dial(in.Context(), client.Config{
		Servers: in.cluster.Addrs(), User: user, Password: client.NewSecret("password"), Name: name, SessionTimeout: patience,
	})
	must(in.T, err)
	in.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = c.Close(ctx) // a failed test may leave no quorum
	})
	return c
}

// change makes mark appear on every page.
func (in *incident) change(mark string) {
	ctx, c := in.Context(), in.app
	worker := in.dial("web", mark)
	create(in.T, worker, "/app/job/lock-", "", client.Ephemeral(), client.Sequential())
	for _, contender := range []*client.Client{c, worker} {
		create(in.T, contender, "/app/locks/"+mark+"/lock-", "", client.Ephemeral(), client.Sequential())
	}
	create(in.T, c, "/services/shop/"+mark, fmt.Sprintf(`{"address":"10.0.0.1:80","tags":[%q],"metadata":{"zone":"eu-1"}}`, mark))
	must(in.T, errorOf(c.Set(ctx, "/app/primary", []byte(mark))))
	for _, name := range []string{"mail", mark} {
		must(in.T, errorOf(recipes.NewQueue(c, "/queues/app/"+name).Put(ctx, []byte(mark))))
	}
	for _, name := range []string{"flags", mark} {
		must(in.T, errorOf(recipes.NewConfig[string](c, "/config/app/"+name).Set(ctx, mark)))
	}
}

// allReport waits until every tab is in a state of live.js. It only logs how long that took, since
// that depends on the machine's load.
func (in *incident) allReport(event, state, notice string) {
	in.Helper()
	start := time.Now()
	for _, p := range in.tabs {
		p.until(fmt.Sprintf(`document.body.dataset.freshness === %q && document.body.innerText.includes(%q)`, state, notice))
	}
	in.Logf("%s: %d tabs were %s after %.1f s", event, len(in.tabs), state, time.Since(start).Seconds())
	if state != "current" {
		in.tabs[0].until(`!/All is well|No problems/.test(document.querySelector("h1").innerText)`)
	}
}

func (in *incident) allResume(mark string) {
	in.Helper()
	in.allReport(mark, "current", "Log out")
	in.change(mark)
	for _, p := range in.tabs {
		p.shows(mark)
		p.until(`!document.querySelector("dialog, .error")`)
	}
}

func (p *tab) logIn(user string) {
	p.Helper()
	p.fill("input[name=user]", user)
	p.fill("input[name=password]", "password")
	p.clickOn("dialog .primary")
	p.shows("Log out")
}

func TestLoggedOutTabStopsFailingLogins(t *testing.T) {
	_, base := startSecured(t, 1, "/app")
	p, other := openURL(t, base+"locks"), openURL(t, base+"locks")
	p.shows("Password or token")
	const nextStatuses = `new Promise((done) => {
		const send = fetch, statuses = [];
		window.fetch = async (...args) => {
			const answer = await send(...args);
			if (statuses.push(answer.status) === 3) done(statuses.join());
			return answer;
		};
	})`
	if got, err := chromedp.Run(p.ctx, chromedp.Evaluate[string](nextStatuses, chromedp.EvalAwaitPromise)); got != "200,200,200" {
		t.Errorf("got statuses %s, %v", got, err)
	}
	other.logIn("web")
	p.shows("Log out")
}

func TestExpensiveViewIsPolledLessOften(t *testing.T) {
	// The fake timer uses only microtasks, so no other view can observe it.
	const pauses = `import("./live.js").then(({follow}) => new Promise((done) => {
		const stop = new AbortController(), timer = setTimeout, costs = [1, 2000, 2000, 1], pauses = [];
		let now = 0;
		performance.now = () => now;
		window.setTimeout = (wake, ms) => {
			if (pauses.push(ms) < costs.length) return wake();
			stop.abort();
			window.setTimeout = timer;
			delete performance.now;
			done(pauses.join());
		};
		follow(stop.signal, async () => { now += costs[pauses.length]; }, () => {});
	}))`
	p := open(t, "queues")
	if got, err := chromedp.Run(p.ctx, chromedp.Evaluate[string](pauses, chromedp.EvalAwaitPromise)); got != "1000,2500,8000,1000" {
		t.Errorf("got pauses %s, %v", got, err)
	}
}

func TestTreeStaysOpenThroughServerErrors(t *testing.T) {
	create(t, connect(t, "setup"), "/a-restart/branch/leaf", "")
	p := open(t, "#/nodes/a-restart/branch")
	const showsLeaf = `document.getElementById("node:/a-restart/branch/leaf")`
	p.until(showsLeaf)
	// All requests fail until the tree has read each open branch once, starting at its root.
	const failOneRefresh = `new Promise((done) => {
		const send = fetch;
		let refreshes = 0;
		window.fetch = async (url) => {
			if (url.startsWith("../v1/children/?names") && ++refreshes === 2) {
				window.fetch = send;
				done(true);
			}
			return new Response("the server is starting", {status: 503});
		};
	})`
	must(t, errorOf(chromedp.Run(p.ctx, chromedp.Evaluate[bool](failOneRefresh, chromedp.EvalAwaitPromise))))
	p.until(showsLeaf)
}
