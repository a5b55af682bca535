package main

import (
	"crypto/x509"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
)

// contents returns the files of a directory by name. Keys must be for their owner only.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for _, e := range entries {
		text, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		files[e.Name()] = string(text)
		if info, err := e.Info(); err != nil || strings.HasSuffix(e.Name(), ".key") && info.Mode().Perm() != 0o600 {
			t.Errorf("%s has mode %v, %v", e.Name(), info.Mode(), err)
		}
	}
	return files
}

func TestEachCertificateHasOnePurpose(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "certs")
	for _, args := range [][]string{{"tls", "init", dir, "--server", "1=localhost,127.0.0.1,::1"}, {"tls", "client", dir, "alice"}} {
		if status, text := runText(args...); status != 0 {
			t.Fatal(text)
		}
	}
	contents(t, dir)
	const server, client = x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth
	for name, want := range map[string]map[string][]x509.ExtKeyUsage{ // by authority, what the certificate is for
		"server-1":     {"ca": {server}},
		"raft-1":       {"raft-ca": {server, client}},
		"client-alice": {"ca": {client}},
	} {
		for _, authority := range []string{"ca", "raft-ca"} {
			credentials, err := tlsfiles.Load(tlsfiles.Files{CA: filepath.Join(dir, authority+".pem"), Cert: filepath.Join(dir, name+".pem"), Key: filepath.Join(dir, name+".key")}, "", zerolog.Nop())
			if err != nil {
				t.Fatal(err)
			}
			config, err := credentials.ClientConfig("localhost:1")
			if err != nil {
				t.Fatal(err)
			}
			leaf := config.Certificates[0].Leaf
			for _, usage := range []x509.ExtKeyUsage{server, client} {
				_, err := leaf.Verify(x509.VerifyOptions{Roots: config.RootCAs, KeyUsages: []x509.ExtKeyUsage{usage}})
				if (err == nil) != slices.Contains(want[authority], usage) {
					t.Errorf("%s for usage %d by %s: %v", name, usage, authority, err)
				}
			}
			for _, host := range []string{"localhost", "127.0.0.1", "::1"} {
				if err := leaf.VerifyHostname(host); (err == nil) != (name != "client-alice") {
					t.Errorf("%s for host %s: %v", name, host, err)
				}
			}
			if name == "client-alice" && leaf.Subject.CommonName != "alice" {
				t.Errorf("the user is %q", leaf.Subject.CommonName)
			}
		}
	}
}

func TestCertificatesAreNeverOverwritten(t *testing.T) {
	dir := t.TempDir()
	if status, text := runText("tls", "init", dir, "--server", "1=a.example"); status != 0 {
		t.Fatal(text)
	}
	before := contents(t, dir)
	if status, text := runText("tls", "init", dir, "--server", "2=b.example", "--server", "1=a.example"); status != 1 || !strings.Contains(text, "will not be overwritten") {
		t.Errorf("%d %s", status, text)
	}
	if !maps.Equal(before, contents(t, dir)) {
		t.Error("a refused command has changed files")
	}
	if status, text := runText("tls", "init", dir, "--server", "2=b.example"); status != 0 {
		t.Fatal(text)
	}
	after := contents(t, dir)
	for name, text := range before {
		if after[name] != text {
			t.Errorf("%s has changed", name)
		}
	}
	if len(after) != len(before)+4 {
		t.Errorf("%d files, then %d: a new server has four", len(before), len(after))
	}
}

func TestRenewalNeverReplacesAnIncompleteCA(t *testing.T) {
	for _, name := range []string{"ca.key", "ca.pem", "raft-ca.key", "raft-ca.pem"} {
		dir := t.TempDir()
		for i, want := range []int{2, 0} {
			var text strings.Builder
			app := &cli.App{Commands: []*cli.Command{tlsCommand()}, Writer: &text, ErrWriter: &text}
			err := app.Run([]string{"coxswain", "tls", "init", "--server", fmt.Sprint(i+1, "=localhost"), dir})
			if err != nil || strings.Count(text.String(), "Created a new CA") != want {
				t.Fatalf("want %d new CAs, got %v: %s", want, err, &text)
			}
		}
		file := filepath.Join(dir, name)
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
		before := contents(t, dir)
		commands := [][]string{{"tls", "init", dir, "--server", "3=localhost"}}
		if !strings.HasPrefix(name, "raft") {
			commands = append(commands, []string{"tls", "client", dir, "alice"})
		}
		for _, args := range commands {
			if status, text := runText(args...); status != 1 || !strings.Contains(text, file+" is missing") {
				t.Errorf("tls %s without %s: status %d: %s", args[1], name, status, text)
			}
		}
		if !maps.Equal(before, contents(t, dir)) {
			t.Errorf("without %s, the directory has changed", name)
		}
	}
}
