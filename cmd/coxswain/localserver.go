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

// localSettings returns the input for [loadOptions]: the command's flags, the environment variables
// of coxswain serve, and the configuration file or data directory that the OS package's systemd
// unit would add.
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

// localDataDir returns the server's data directory, or fallback if the settings leave it at the
// default. If --data-dir is set, it does not read the configuration file, so that an error in that
// file cannot keep a command from reaching a running server.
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

// configuredDataDir returns the data directory that the --config file sets, if any. It does not
// require the other settings to be complete, because the server may be started with additional
// flags.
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

// orPackaged returns the OS package's data directory if that exists and dir does not, and otherwise
// dir. It always returns dir if the --config flag selects a server. COXSWAIN_CONFIG does not have
// that effect, since a shell may set it for all commands.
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
