package main

import (
	"flag"
	"os"
	"strings"

	"github.com/urfave/cli/v2"
)

// environment is the prefix of all environment variables.
const environment = "COXSWAIN_"

// unsetEmptyVariables removes empty COXSWAIN_ variables from the environment, because docker
// compose passes unset variables as empty ones.
func unsetEmptyVariables() {
	for _, variable := range os.Environ() {
		if name, value, _ := strings.Cut(variable, "="); strings.HasPrefix(name, environment) && strings.TrimSpace(value) == "" {
			_ = os.Unsetenv(name) // fails only for malformed names
		}
	}
}

// envFlag returns a flag that can also be set in the environment. It stores unparsed text, so that
// one parser handles flags, variables and the configuration file.
func envFlag(name, value, usage string) *cli.StringFlag {
	return &cli.StringFlag{Name: name, Value: value, DefaultText: value, Usage: usage, EnvVars: []string{variableOf(name)}}
}

func variableOf(name string) string {
	return environment + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// switchFlag is a flag that needs no value, like a cli.BoolFlag, but accepts any value that
// usertext.Bool does.
type switchFlag struct{ *cli.BoolFlag }

// Apply implements cli.Flag.
func (f switchFlag) Apply(set *flag.FlagSet) error {
	text := switchText("false")
	if value, ok := os.LookupEnv(f.EnvVars[0]); ok {
		text, f.HasBeenSet = switchText(value), true
	}
	set.Var(&text, f.Name, f.Usage)
	return nil
}

// switchText is the unparsed value of a switchFlag.
type switchText string

func (s *switchText) String() string        { return string(*s) }
func (s *switchText) Set(text string) error { *s = switchText(text); return nil }
func (s *switchText) IsBoolFlag() bool      { return true }

func serveFlags() (flags []cli.Flag) {
	for _, s := range new(options).settings() {
		if s.isSwitch {
			flags = append(flags, switchFlag{&cli.BoolFlag{Name: s.name, Usage: s.usage, EnvVars: []string{variableOf(s.name)}}})
		} else {
			flags = append(flags, envFlag(s.name, s.defaultText, s.usage))
		}
	}
	return flags
}

// givenSettings returns the values set on the command line or in the environment.
func givenSettings(c *cli.Context) map[string]string {
	given := map[string]string{}
	for _, f := range c.Command.Flags {
		if name := f.Names()[0]; c.IsSet(name) {
			given[name] = c.String(name)
		}
	}
	return given
}
