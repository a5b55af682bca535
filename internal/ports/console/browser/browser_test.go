package browser

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// patience is how long all the steps in one tab may take on a busy machine.
const patience = 3 * time.Minute

// Set by run: a server, its console and a browser, which the tests share. Each test has nodes of its own.
var (
	server   string // its address for clients
	console  string // URL
	etcd     string // URL of its etcd port
	httpAddr string // its HTTP port
	zkAddr   string // its ZooKeeper port
	browser  context.Context
	binary   string // path of coxswain
)

func TestMain(m *testing.M) {
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func run(m *testing.M) (code int, err error) {
	dir, err := os.MkdirTemp("", "console")
	if err != nil {
		return 1, err
	}
	defer os.RemoveAll(dir)
	binary = filepath.Join(binaries.Prebuild("cmd/coxswain", "cmd/cox"), "coxswain")
	defer binaries.Remove()
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Minute)
	defer cancel()
	places, err := process.Loopback(1)
	if err != nil {
		return 1, err
	}
	superUser := filepath.Join(dir, "super-user")
	if err := os.WriteFile(superUser, []byte("root:secret\n"), 0o600); err != nil {
		return 1, err
	}
	addrs, err := ports.Free(3)
	if err != nil {
		return 1, err
	}
	cluster, err := process.StartAt(ctx, binary, dir, places, "--super-user-file", superUser, "--etcd-addr", addrs[0], "--http-addr", addrs[1], "--zookeeper-addr", addrs[2])
	if err != nil {
		return 1, err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	server, console, etcd, httpAddr = places[0].Client, "http://"+places[0].Admin+"/console/", "http://"+addrs[0], addrs[1]
	zkAddr = addrs[2]
	var stop func()
	if browser, stop, err = launch(ctx, filepath.Join(dir, "profile")); err != nil {
		return 1, err
	}
	defer stop()
	return m.Run(), nil
}

// launch starts a browser.
func launch(ctx context.Context, profile string, extra ...chromedp.ExecAllocatorOption) (_ context.Context, stop func(), _ error) {
	chromium, err := findBrowser()
	if err != nil {
		return nil, nil, err
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(chromium), chromedp.UserDataDir(profile),
		chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-quic", true))
	// Emulating a GPU and rendering the browser's own controls for every tab cost more than the pages.
	options = append(options, chromedp.DisableGPU, chromedp.Flag("disable-software-rasterizer", true),
		chromedp.Flag("disable-features", "Translate,WebUIOmniboxPopup,WebUIOmniboxAimPopup,InitialWebUI,PreloadTopChromeWebUI,SpareRendererForSitePerProcess"))
	if os.Getenv("CONSOLE_WINDOW") != "" { // a headless browser never shows its own password dialog
		options = append(options, chromedp.Flag("headless", false))
	}
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // as root the browser does not start with it
	}
	allocator, end := chromedp.NewExecAllocator(ctx, append(options, extra...)...)
	launched, closeBrowser := chromedp.NewContext(allocator)
	stop = func() {
		closeBrowser()
		end()
	}
	if err := chromedp.Do(launched, chromedp.Navigate("about:blank")); err != nil {
		stop()
		return nil, nil, fmt.Errorf("starting %s: %w", chromium, err)
	}
	return launched, stop, nil
}

// findBrowser returns the path of Chromium, or of a browser that is built from it.
func findBrowser() (string, error) {
	names := []string{"chromium", "chromium-browser", "google-chrome", "chrome"}
	for _, name := range names {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("these tests need a browser: none of %s is installed (on Debian: apt-get install chromium)", strings.Join(names, ", "))
}

// connect returns a client that takes part in what the page shows.
func connect(t *testing.T, name string) *client.Client {
	t.Helper()
	c, err := client.Dial(t.Context(), client.Config{Servers: []string{server}, Name: name})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		if err := c.Close(ctx); err != nil && !errors.Is(err, client.ErrSessionExpired) {
			t.Error(err)
		}
	})
	return c
}

func create(t *testing.T, c *client.Client, path, data string, options ...client.CreateOption) {
	t.Helper()
	if _, _, err := c.Create(t.Context(), path, []byte(data), append(options, client.Parents())...); err != nil {
		t.Fatal(err)
	}
}

func errorOf[T any](_ T, err error) error { return err }

// tab is a tab of the browser.
type tab struct {
	*testing.T
	ctx    context.Context // ends when the test has taken too long
	opened context.Context // ends with the tab
}

// open opens a page of the console in a new tab. An error in its scripts, or a breach of its policy, fails the test.
func open(t *testing.T, address string) *tab {
	t.Helper()
	return openURL(t, console+address)
}

// openURL is like open for the console of any server.
func openURL(t *testing.T, url string) *tab {
	t.Helper()
	return openIn(t, browser, url)
}

// openIn is like openURL for any browser.
func openIn(t *testing.T, browser context.Context, url string) *tab {
	t.Helper()
	binaries.Use(t)
	opened, closeTab := chromedp.NewContext(browser)
	ctx, cancel := context.WithTimeout(opened, patience)
	t.Cleanup(func() { cancel(); closeTab() })
	err := chromedp.Listen(opened, func(event any) {
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			t.Errorf("exception: %+v", e.ExceptionDetails)
		case *log.EventEntryAdded:
			if e.Entry.Level == log.EntryLevelError && e.Entry.Source != log.EntrySourceNetwork {
				t.Errorf("the browser reports: %s", e.Entry.Text)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	p := &tab{t, ctx, opened}
	if _, err := chromedp.Call(ctx, emulation.SetFocusEmulationEnabled, emulation.SetFocusEmulationEnabledParams{Enabled: true}); err != nil { // several tabs are used at a time
		t.Fatal(err)
	}
	p.do(chromedp.Navigate(url))
	return p
}

// visit goes to an address of the console.
func (p *tab) visit(address string) {
	p.Helper()
	p.do(chromedp.Navigate(console + address))
}

func (p *tab) do(actions ...chromedp.Action[chromedp.Void]) {
	p.Helper()
	if err := chromedp.Do(p.ctx, actions...); err != nil {
		p.fail(err)
	}
}

// fail ends the test, and says what the page shows.
func (p *tab) fail(err error) {
	p.Helper()
	ctx, cancel := context.WithTimeout(p.opened, 10*time.Second)
	defer cancel()
	text, unreadable := chromedp.Run(ctx, chromedp.Evaluate[string](`location.href + "\n" + document.body.innerText`))
	if unreadable != nil {
		p.Fatalf("%v; reading the page: %v", err, unreadable)
	}
	p.Fatalf("%v; the page shows:\n%s", err, text)
}

// until waits until an expression is true. The page is looked at after each of its changes.
func (p *tab) until(expression string) {
	p.Helper()
	_, err := chromedp.Run(p.ctx, chromedp.Evaluate[bool](`new Promise((resolve) => {
		const look = () => {
			if (!(`+expression+`)) return;
			observer.disconnect();
			resolve(true);
		};
		const observer = new MutationObserver(look);
		observer.observe(document, {subtree: true, childList: true, characterData: true, attributes: true});
		for (const event of ["focusin", "hashchange"]) addEventListener(event, look);
		look();
	})`, chromedp.EvalAwaitPromise))
	if err != nil {
		p.fail(fmt.Errorf("waiting for %s: %w", expression, err))
	}
}

// evaluate returns the value of an expression, after awaiting it.
func evaluate[T any](p *tab, expression string) T {
	p.Helper()
	value, err := chromedp.Run(p.ctx, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	if err != nil {
		p.fail(fmt.Errorf("evaluating %s: %w", expression, err))
	}
	return value
}

// reloads calls cause, and waits until the tab has loaded its page again.
func (p *tab) reloads(cause func()) {
	p.Helper()
	evaluate[bool](p, `window.old = true`)
	cause()
	testkit.Until(p.ctx, p.T, "the page to reload", func() bool {
		reloaded, _ := chromedp.Run(p.ctx, chromedp.Evaluate[bool](`!window.old && document.readyState === "complete"`)) // fails during the reload
		return reloaded
	})
}

// shows waits until the page shows all these texts.
func (p *tab) shows(texts ...string) {
	p.Helper()
	for _, text := range texts {
		p.until(fmt.Sprintf("document.body.innerText.includes(%q)", text))
	}
}

// click clicks on the button or link with a text.
func (p *tab) click(text string) {
	p.Helper()
	p.do(chromedp.Click(fmt.Sprintf(`//*[self::button or self::a][normalize-space()=%q]`, text)))
}

// clickOn clicks on the element of a selector.
func (p *tab) clickOn(selector chromedp.CSS) {
	p.Helper()
	p.do(chromedp.Click(selector))
}

// fill replaces the text of a field.
func (p *tab) fill(field chromedp.CSS, text string) {
	p.Helper()
	p.do(chromedp.WaitVisible(field), chromedp.SetValue(field, ""), chromedp.SendKeys(field, text))
}

// press presses keys, wherever the focus is.
func (p *tab) press(keys ...string) {
	p.Helper()
	for _, key := range keys {
		p.do(chromedp.KeyEvent(key))
	}
}
