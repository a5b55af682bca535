package main

import (
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
)

func TestZooKeeperConfigReplacesZooCfg(t *testing.T) {
	ok := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	old, copies := t.TempDir(), t.TempDir()
	files := certificates.NewAuthority(t, "clients").Issue(t, old, "127.0.0.1")
	cert, err1 := os.ReadFile(files.Cert)
	key, err2 := os.ReadFile(files.Key)
	_, port, _ := strings.Cut(ports.Refusing(t, 1)[0], ":")
	zooCfg := filepath.Join(old, "zoo.cfg")
	ok(errors.Join(err1, err2, os.WriteFile(files.Cert, append(key, cert...), 0o600), os.WriteFile(zooCfg, []byte(strings.Join([]string{
		"dataDir=" + old, "secureClientPortAddress=127.0.0.1", "secureClientPort=" + port, "4lw.commands.whitelist=*", "superUser=a: #b",
		"ssl.keyStore.location=" + files.Cert, "ssl.trustStore.location=" + files.CA,
	}, "\n")), 0o600)))
	t.Setenv("SERVER_JVMFLAGS", "-Dreadonlymode.enabled=true")

	var printed strings.Builder
	app := &cli.App{Commands: []*cli.Command{zooKeeperCommand()}, Writer: &printed}
	if err := app.Run([]string{"coxswain", "zookeeper", "config", zooCfg}); err == nil || printed.Len() > 0 {
		t.Fatalf("without a running ZooKeeper: got %v and %q", err, &printed)
	}
	ok(app.Run([]string{"coxswain", "zookeeper", "config", "--trust-settings", "--copy-to", copies, "--slow-log", "2s", zooCfg}))
	want, err := loadOptions(map[string]string{"zookeeper-config": zooCfg, "take-over": "true", "slow-log": "2s"})
	ok(err)

	config := filepath.Join(copies, "coxswain.yaml")
	ok(errors.Join(os.RemoveAll(old), os.WriteFile(config, []byte(printed.String()), 0o600)))
	got, err := loadOptions(map[string]string{"config": config})
	ok(err)
	z := got.ZooKeeper.TLS
	_, err = tlsfiles.LoadZooKeeper(tlsfiles.Files{CA: z.CA, Cert: z.Cert, Key: z.Cert}, zerolog.Nop())
	ok(err)
	for _, name := range append([]string{"zookeeper-tls-cert", "zookeeper-tls-client-ca"}, migrationSettings...) {
		want.texts[name] = got.texts[name]
	}
	if !maps.Equal(got.texts, want.texts) || got.ZooKeeper.TakeOver {
		t.Errorf("got %v, want %v", got.texts, want.texts)
	}
}

func TestZooKeeperConfigNamesUnimportedData(t *testing.T) {
	dir := t.TempDir()
	_, port, _ := strings.Cut(ports.Refusing(t, 1)[0], ":")
	zooCfg := filepath.Join(dir, "zoo.cfg")
	if err := errors.Join(
		os.WriteFile(zooCfg, []byte("clientPortAddress=127.0.0.1\nclientPort="+port+"\ndataDir="+dir), 0o600),
		os.Mkdir(filepath.Join(dir, "version-2"), 0o700),
		os.WriteFile(filepath.Join(dir, "version-2", "log.1"), nil, 0o600),
	); err != nil {
		t.Fatal(err)
	}
	for flag, want := range map[string]bool{"--take-over=false": true, "--take-over=true": false} {
		var warnings strings.Builder
		app := &cli.App{Commands: []*cli.Command{zooKeeperCommand()}, Writer: io.Discard, ErrWriter: &warnings}
		err := app.Run([]string{"coxswain", "zookeeper", "config", "--trust-settings", flag, zooCfg})
		if err != nil || strings.Contains(warnings.String(), "coxswain import --from-zookeeper-dir "+dir) != want {
			t.Errorf("%s: got %v and the warnings %q", flag, err, &warnings)
		}
	}
}
