package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
	"go.yaml.in/yaml/v3"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/takeover"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
)

// migrationSettings lists the settings that are omitted from the output of "coxswain zookeeper
// config", because they apply only while a server depends on ZooKeeper's files.
var migrationSettings = []string{"config", "zookeeper-config", "take-over", "keep-way-back"}

// equivalent is a configuration that replaces zoo.cfg and the JVM's options.
type equivalent struct {
	settings  map[string]string
	shared    []string          // the settings that name ZooKeeper's credentials
	passwords map[string]string // keyed by setting name
	base      string            // directory for relative paths in a JAAS file
	notes     []string
}

func printEquivalent(c *cli.Context) error {
	local, err := localZooKeeper(c)
	if err != nil {
		return err
	}
	e, err := equivalentOf(c, local)
	if err != nil {
		return err
	}
	if err := e.detach(c.String("copy-to")); err != nil {
		return err
	}
	o, err := loadOptions(e.settings)
	if err != nil {
		return err
	}
	if _, err := o.CheckAccess(false, false); err != nil {
		e.notes = append(e.notes, "this ZooKeeper admits anonymous clients from other machines; to admit them too, run this command again with --allow-anonymous")
	}
	var file strings.Builder
	for _, s := range new(options).settings() {
		text, set := e.settings[s.name]
		if !set {
			continue
		}
		if namesFile(s) && text != "" && local.Owns(text) {
			e.notes = append(e.notes, fmt.Sprintf("uninstalling ZooKeeper deletes %q; move it and correct %s first", text, s.name))
		}
		line, err := yaml.Marshal(map[string]*yaml.Node{s.name: {Kind: yaml.ScalarNode, Value: text, Tag: tagOf(text)}})
		if err != nil {
			return err
		}
		file.Write(line)
	}
	for _, note := range e.notes {
		fmt.Fprintln(c.App.ErrWriter, "warning:", note)
	}
	_, err = fmt.Fprint(c.App.Writer, file.String())
	return err
}

// tagOf returns the YAML tag "!!str" if text would otherwise be read as null, and "" for any other
// text.
func tagOf(text string) string {
	if text == "" || text == "~" || strings.EqualFold(text, "null") {
		return "!!str"
	}
	return ""
}

func namesFile(s setting) bool {
	return strings.Contains(s.usage, "`FILE`") || strings.Contains(s.usage, "`DIR`")
}

// equivalentOf builds the coxswain configuration that is equivalent to the running ZooKeeper's.
// Once that member is retired, it uses the settings of the server that replaces it.
func equivalentOf(c *cli.Context, local *zoocfg.Server) (*equivalent, error) {
	own := &options{texts: givenSettings(c)}
	if err := own.readConfigFile(own.texts["config"]); err != nil {
		return nil, usageError{err}
	}
	here, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	audit, e := auditOf(c, local), &equivalent{settings: map[string]string{}, passwords: map[string]string{}}
	server := &zoocfg.Settings{}
	// Ignore a read error here, because the translation of zoo.cfg reports it.
	myid, _ := zoocfg.ReadMyID(local.DataDir)
	if myid.RetiredBy != 0 && !audit.Trust {
		if server, err = serverSettings(c, local); err != nil {
			return nil, fmt.Errorf("%w; start it, or pass all its flags and --trust-settings", err)
		}
	}
	e.add(server.Explicit, server.Dir)
	e.add(own.texts, here)
	explicit := maps.Clone(e.settings)
	running, err := audit.Observe(explicit)
	if err != nil {
		return nil, err
	}
	translated := running.Settings
	e.base = cmp.Or(server.Dir, running.Dir, here)
	if server.Dir != "" {
		translated = server.Translated
	} else if problems := append(running.Blockers, audit.Unsettled(running)...); len(problems) > 0 {
		return nil, errors.New(strings.Join(problems, "\n"))
	}
	if server.Dir == "" && running.ImportCommand != "" {
		e.notes = append(e.notes, "a new server with these settings starts empty; before its clients connect, run "+running.ImportCommand)
	}
	e.add(translated, e.base)
	maps.Copy(e.settings, explicit)
	for _, name := range takeover.CredentialSettings {
		if _, overridden := explicit[name]; !overridden && translated[name] != "" {
			e.shared, e.passwords[name] = append(e.shared, name), running.Passwords[translated[name]]
		}
	}
	if _, set := e.settings["zookeeper-tls-client-ca"]; !set && e.settings["zookeeper-tls-cert"] != "" {
		// Record explicitly that there is no client CA, because ssl.clientAuth=none may be a JVM
		// option that zoo.cfg lacks.
		e.settings["zookeeper-tls-client-ca"] = ""
	}
	for _, name := range migrationSettings {
		delete(e.settings, name)
	}
	return e, nil
}

// add copies the server settings among texts, and resolves relative paths against dir.
func (e *equivalent) add(texts map[string]string, dir string) {
	for _, s := range new(options).settings() {
		if text, set := texts[s.name]; set && namesFile(s) {
			e.settings[s.name] = zoocfg.Resolve(dir, text)
		} else if set {
			e.settings[s.name] = text
		}
	}
}

// detach copies ZooKeeper's credential files to dir and points the settings at the copies. If dir
// is empty, it only adds notes about the settings that still depend on ZooKeeper's files.
func (e *equivalent) detach(dir string) (err error) {
	if dir == "" {
		if len(e.shared) > 0 {
			e.notes = append(e.notes, "these settings name ZooKeeper's files; use --copy-to before uninstalling it: "+strings.Join(e.shared, ", "))
		}
		if e.settings["keystore-password-file"] == "" && slices.ContainsFunc(e.shared, func(name string) bool { return e.passwords[name] != "" }) {
			e.notes = append(e.notes, "passwords are not printed; use --copy-to, or set keystore-password-file")
		}
		return nil
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	fallback, err := secretFile(e.settings["keystore-password-file"])
	if err != nil {
		return err
	}
	for _, name := range e.shared {
		if e.settings[name], err = takeover.CopyCredentials(name, e.settings[name], cmp.Or(e.passwords[name], fallback), e.base, dir); err != nil {
			return fmt.Errorf("copying %s: %w", name, err)
		}
	}
	return nil
}
