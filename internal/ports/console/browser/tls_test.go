package browser

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/internal/test/support/child"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// launchWith starts a browser that trusts files.CA. It presents files.Cert to origin, if there is one.
func launchWith(t *testing.T, files certificates.Files, origin string) context.Context {
	home := t.TempDir()
	store, bundle := filepath.Join(home, ".pki", "nssdb"), filepath.Join(home, "client.p12")
	must(t, os.MkdirAll(store, 0o700))
	commands := [][]string{
		{"certutil", "-d", "sql:" + store, "-N", "--empty-password"},
		{"certutil", "-d", "sql:" + store, "-A", "-n", "ca", "-t", "C,,", "-i", files.CA},
	}
	if files.Cert != "" {
		commands = append(commands,
			[]string{"openssl", "pkcs12", "-export", "-in", files.Cert, "-inkey", files.Key, "-out", bundle, "-passout", "pass:test"},
			[]string{"pk12util", "-d", "sql:" + store, "-i", bundle, "-W", "test"})
	}
	for _, command := range commands {
		if out, err := exec.CommandContext(t.Context(), command[0], command[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v (on Debian: apt-get install libnss3-tools openssl)\n%s", command[0], err, out)
		}
	}
	// A headless browser cannot ask which certificate to present.
	profile := filepath.Join(home, "profile")
	must(t, os.MkdirAll(filepath.Join(profile, "Default"), 0o700))
	must(t, os.WriteFile(filepath.Join(profile, "Default", "Preferences"), fmt.Appendf(nil,
		`{"profile":{"content_settings":{"exceptions":{"auto_select_certificate":{"%s,*":{"setting":{"filters":[{}]}}}}}}}`, origin), 0o600))
	launched, stop, err := launch(context.WithoutCancel(t.Context()), profile, chromedp.Env("HOME="+home))
	must(t, err)
	t.Cleanup(stop)
	return launched
}

// Not parallel: it starts two more browsers.
func TestClientCertificateOverHTTPS(t *testing.T) {
	ctx, ca := t.Context(), certificates.NewAuthority(t, "console")
	own, alice := ca.Issue(t, t.TempDir(), "127.0.0.1"), ca.IssueClient(t, t.TempDir(), "alice")
	places, err := process.Loopback(1)
	must(t, err)
	_, port, err := net.SplitHostPort(places[0].Admin)
	must(t, err)
	// Only an admin port that is not confined to loopback uses TLS.
	cmd := exec.CommandContext(ctx, binary, "serve", "--data-dir", t.TempDir(), "--client-addr", places[0].Client, "--raft-addr", places[0].Raft,
		"--admin-addr", "0.0.0.0:"+port, "--tls-cert", own.Cert, "--tls-key", own.Key, "--tls-client-ca", own.CA, "--initial-admin", "alice")
	cmd.Stderr = t.Output()
	exited := make(chan struct{})
	must(t, child.Start(cmd, exited))
	t.Cleanup(func() { <-exited })
	config, err := client.LoadTLS(alice.CA, alice.Cert, alice.Key)
	must(t, err)
	var c *client.Client
	testkit.Within(t, patience, "the server to start", func() bool {
		c, err = client.Dial(ctx, client.Config{Servers: []string{places[0].Client}, TLS: config})
		return err == nil
	})
	defer c.Close(ctx)
	create(t, c, "/secret", "before")

	origin := "https://127.0.0.1:" + port
	p := openIn(t, launchWith(t, alice, origin), origin+"/console/#/nodes/secret")
	p.until(`/alice\s*Log in/.test(document.getElementById("who").innerText)`) // logging out would have no effect
	p.click("Edit")
	p.fill("textarea", "after")
	p.click("Save")
	p.until(`document.querySelector("pre")?.innerText === "after"`)
	wantData(t, c, "/secret", "after")

	p = openIn(t, launchWith(t, certificates.Files{CA: alice.CA}, origin), origin+"/console/#/nodes/secret")
	p.shows("This cluster requires a client certificate")
	p.until(`!document.body.innerText.includes("after")`)
}
