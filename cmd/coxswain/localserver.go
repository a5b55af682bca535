package main

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/urfave/cli/v2"
)

// Paths used by the OS package. Tests replace them.
var packagedDataDir, packagedConfig = "/var/lib/coxswain", "/etc/coxswain.yaml"

// localFlags returns the flags that select a server on this machine, followed by a command's own.
func localFlags(own ...cli.Flag) []cli.Flag {
	return append([]cli.Flag{configFlag(), envFlag("data-dir", dataDirDefault, "the server's data `DIR`")}, own...)
}

func configFlag() *cli.StringFlag {
	return envFlag("config", "", "read the server's settings from its configuration `FILE`")
}

// localOptions returns the settings of the server that a command acts on, as coxswain serve would
// read them.
func localOptions(c *cli.Context) (*options, error) {
	given, err := localSettings(c)
	if err != nil {
		return nil, err
	}
	o, err := loadOptions(given)
	if err != nil {
		return nil, usageError{err}
	}
	return o, nil
}

// localSettings returns the input of [loadOptions]: the command's flags, every variable of coxswain
// serve, and what the package's service unit would add to them.
func localSettings(c *cli.Context) (map[string]string, error) {
	given := givenSettings(c)
	for _, s := range new(options).settings() {
		if text, ok := os.LookupEnv(variableOf(s.name)); ok && !c.IsSet(s.name) {
			given[s.name] = text
		}
	}
	hasAddresses := c.IsSet("members") || c.IsSet("raft-addr")
	if given["config"] == "" && !hasAddresses && filepath.Clean(given["data-dir"]) == packagedDataDir && exists(packagedConfig) {
		given["config"] = packagedConfig
	}
	if filepath.Clean(given["config"]) == packagedConfig && given["data-dir"] == "" {
		file := &options{texts: map[string]string{}}
		if err := file.readConfigFile(packagedConfig); err != nil {
			return nil, usageError{err}
		}
		if dir := file.texts["data-dir"]; dir == "" || dir == dataDirDefault {
			given["data-dir"] = packagedDataDir
		}
	}
	return given, nil
}

// localDataDir returns the server's data directory, or fallback if the settings have the default. It
// reads no file if --data-dir is set, so that a mistake in one does not hide a running server.
func localDataDir(c *cli.Context, fallback string) (string, error) {
	text := c.String("data-dir")
	if !c.IsSet("data-dir") {
		var err error
		if text, err = configuredDataDir(c); err != nil {
			return "", usageError{err}
		}
		if text == "" || text == dataDirDefault {
			return fallback, nil
		}
	}
	dir, err := dataDir(text)
	if err != nil {
		return "", usageError{fmt.Errorf("--data-dir: %w", err)}
	}
	return dir, nil
}

// configuredDataDir returns the directory that --config sets, if any. The other settings may be
// incomplete, because the server can have further flags.
func configuredDataDir(c *cli.Context) (string, error) {
	given, err := localSettings(c)
	if err != nil || given["config"] == "" {
		return "", err
	}
	o := &options{texts: given}
	if err = o.readConfigFile(given["config"]); err == nil && o.texts["data-dir"] == "" {
		_, err = o.readZooCfg()
	}
	return o.texts["data-dir"], err
}

// orPackaged returns the packaged server's directory if dir does not exist, unless the --config
// flag selects the server. COXSWAIN_CONFIG does not count, since a shell may set it for all
// commands.
func orPackaged(c *cli.Context, dir string) string {
	selected := c.String("config") != os.Getenv(variableOf("config"))
	if !selected && !exists(dir) && exists(packagedDataDir) {
		return packagedDataDir
	}
	return dir
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
