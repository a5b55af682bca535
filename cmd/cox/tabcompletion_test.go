package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/verbs"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// Tab completes commands, options and paths. It gives up quickly, so the test needs virtual time.
func TestComplete(t *testing.T) { bubble.Test(t, testComplete) }

func testComplete(t *testing.T) {
	c := servertest.StartVirtual(t, 1).Client(t)
	for _, path := range []string{"/app", "/app/config", "/app/config/db", "/app/cache", "/apple", "/two words", "/rtl\u202ex"} {
		if _, _, err := c.Create(t.Context(), path, nil); err != nil {
			t.Fatal(err)
		}
	}
	tests := []struct {
		line string
		head string
		want []string
	}{
		{"cre", "", []string{"create "}},
		{"get", "", []string{"get ", "getAllChildrenNumber ", "getEphemerals ", "getAcl "}},
		{"xyz", "", nil},
		{"get --st", "get ", []string{"--stat "}},
		{"ls -", "ls ", []string{"-s ", "-w ", "-R ", "-l ", "-1 ", "--stat ", "--watch ", "--recursive ", "--long ", "--lines ", "--page ", "--after ",
			"--skip-unreadable ", "--level ", "--at-least ", "--json ", "--timeout "}},
		{"get --level se", "get --level ", []string{"session "}},
		{"help del", "help ", []string{"delete ", "deleteall ", "delquota "}},
		{"wat", "", []string{"watch "}},
		{"addWatch -m ", "addWatch -m ", []string{"PERSISTENT ", "PERSISTENT_RECURSIVE "}},
		{"find -t", "find ", []string{"-type "}},
		{"find / -type e", "find / -type ", []string{"ephemeral "}},
		{"mv /app/c", "mv ", []string{"/app/cache ", "/app/config/"}},
		{"mv /app/cache /appl", "mv /app/cache ", []string{"/apple "}},
		{"watch -r /app/ca", "watch -r ", []string{"/app/cache "}},
		{"kill-session ", "kill-session ", []string{c.Session().ID.String() + " "}},
		{"barrier ", "barrier ", []string{"raise ", "wait ", "lift "}},
		{"config set /app/c", "config set ", []string{"/app/cache ", "/app/config/"}},
		{"queue length q -", "queue length q ", []string{"--json ", "--timeout "}},
		{"queue --key take pu", "queue --key take ", []string{"put "}},
		{"queue --pri", "queue ", []string{"--priority "}},
		{"service list --t", "service list ", []string{"--tag ", "--tags ", "--timeout "}},
		{"help barrier l", "help barrier ", []string{"lift "}},
		{"access dns o", "access dns ", []string{"on ", "off "}},
		{"lock --w", "lock ", []string{"--wait "}},
		{"printwatches o", "printwatches ", []string{"on ", "off "}},
		{"get ", "get ", []string{"/"}},
		{"get /", "get ", []string{"/app/", "/apple ", `"/rtl\u202ex" `, `"/two words" `}},
		{"get /app", "get ", []string{"/app/", "/apple "}},
		{"get -s /app/c", "get -s ", []string{"/app/cache ", "/app/config/"}},
		{"set -v 3 /app/config/", "set -v 3 ", []string{"/app/config/db "}},
		{"get /nope/", "get ", nil},
		{"set /app /a", "set /app ", nil}, // data
		{"multi delete /apple", "multi delete ", []string{"/apple "}},
		{`get "/two`, "get ", nil},
		{"lock /apple -- ", "lock /apple -- ", nil}, // a program's command line
		{"get -- /appl", "get -- ", []string{"/apple "}},
	}
	for _, tt := range tests {
		head, got, tail := command.Complete(verbs.All(), c, tt.line+" rest", len([]rune(tt.line)))
		if head != tt.head || !slices.Equal(got, tt.want) || tail != " rest" {
			t.Errorf("%q: %q, %q, %q; want %q, %q", tt.line, head, got, tail, tt.head, tt.want)
		}
		if !parse.Printable(strings.Join(got, "")) {
			t.Errorf("%q: %q is not printable", tt.line, got)
		}
	}
}
