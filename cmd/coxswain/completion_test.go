package main

import (
	"strings"
	"testing"
)

func TestCompletionOffersCommandsAndFlags(t *testing.T) {
	for line, want := range map[string]string{
		"re":                                  "reload \nrestore \n",
		"members re":                          "remove \nrecover \n",
		"help members tr":                     "transfer \n",
		"serve --data-d":                      "--data-dir \n",
		"members add --json --obs":            "--observer \n",
		"backup --data-dir verify --json ver": "verify \n",
		"backup --data-dir ":                  "",
		"restore ":                            "",
		"completion ":                         "bash \nzsh \nfish \n",
		"--vers":                              "--version \n",
	} {
		var out strings.Builder
		app := newApp(nil)
		app.Writer = &out
		err := app.Run(flagsFirst([]string{"coxswain", "completion", "line", "--", line}, app.Commands))
		if err != nil || out.String() != want {
			t.Errorf("completing %q printed %q, %v; want %q", line, out.String(), err, want)
		}
	}
}
