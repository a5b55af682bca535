//go:build interop && linux

package clients_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/clients"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
)

// TestEnvironmentMatchesTheManual sets each variable in the manual's table to a value that fails any
// client that reads it.
func TestEnvironmentMatchesTheManual(t *testing.T) {
	dir := clients.NodeProject(t)
	check(t, binaries.Build(dir, "cmd/coxswain", "cmd/cox", "internal/test/clients/testdata/environment"))
	cluster, _ := startCluster(t.Context(), t, dir)
	columns := []string{"`cox`", "Go", "Python", "TypeScript"}
	programs := [][]string{
		{filepath.Join(dir, "cox"), "get", "/"},
		{filepath.Join(dir, "environment")},
		{clients.Python(t), "-c", "import coxswain, os\nfor _ in range(2):\n with coxswain.Client(os.getenv('URL')) as c: c.get('/')"},
		{"node", "-e", "for (const _ of [1, 2]) new (require('coxswain').Client)({servers: process.env.URL}).get('/')"},
	}
	run := func(program []string, variables ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), program[0], program[1:]...)
		cmd.Dir = dir
		cmd.Env = append([]string{"COXSWAIN_SERVERS=" + cluster.Addrs()[0], "COXSWAIN_HTTP_SERVERS=" + cluster.http[0]}, variables...)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	warnsOnce := func(out, variable string) bool {
		return strings.Count(out, "ignoring") == 1 && strings.Contains(out, " in "+variable)
	}
	for i, program := range programs {
		if out, err := run(program); err != nil || strings.Contains(out, "ignoring") {
			t.Fatalf("%s without further variables: %v\n%s", columns[i], err, out)
		}
	}

	manual, err := os.ReadFile("../../../docs/connecting.md")
	check(t, err)
	_, table, found := strings.Cut(string(manual), "| Variable | Sets | Read by |\n")
	if !found {
		t.Fatal("the manual has no table of variables")
	}
	table, _, _ = strings.Cut(table, "\n\n")
	readers := map[string]string{}
	for _, row := range strings.Split(table, "\n")[1:] {
		cells := strings.Split(strings.Trim(row, "| "), " | ")
		variable := strings.Trim(cells[0], "`")
		readers[variable] = cells[2]
		if name, ok := strings.CutPrefix(variable, "COX_"); ok && cells[2] == "all" {
			readers["COXSWAIN_"+name] = "all"
		}
	}
	certificate := certificates.NewAuthority(t, "ca").IssueClient(t, dir, "app")
	for variable, readBy := range readers {
		variables := []string{variable + "=" + cluster.Addrs()[0] + "/namespaces/missing"}
		if strings.HasSuffix(variable, "_KEY") { // which has no effect alone
			variables = append(variables, strings.TrimSuffix(variable, "KEY")+"CERT="+certificate.Cert)
		}
		for i, program := range programs {
			got, want := "ignores", "ignores"
			out, err := run(program, variables...)
			switch {
			case err != nil && (len(variables) == 1 || strings.Contains(out, "/namespaces/missing")):
				got = "reads"
			case warnsOnce(out, variable) && strings.Contains(out, "also set COXSWAIN_SERVERS=HOST:PORT/namespaces/"):
				got = "warns of"
			}
			switch {
			case readBy == "all" || strings.Contains(readBy, columns[i]):
				want = "reads"
			case variable == "COXSWAIN_HTTP_SERVERS":
				want = "warns of"
			}
			if got != want {
				t.Errorf("%s %s %s, but the manual says that it %s it\n%s", columns[i], got, variable, want, out)
			}
		}
	}

	for i, program := range programs {
		out, _ := run(program, "COXSWAIN_SERVERS="+cluster.Addrs()[0]+"/namespaces/pay", "COX_NAMESPACE=pay", "COXSWAIN_NAMESPACE=pay")
		if strings.Contains(out, "ignoring") {
			t.Errorf("%s warns although the variables agree:\n%s", columns[i], out)
		}
		if slices.Contains([]string{"Python", "TypeScript"}, columns[i]) {
			if out, _ := run(program, "COX_NAMESPACE=pay", "COXSWAIN_NAMESPACE=ads"); !warnsOnce(out, "COX_NAMESPACE") {
				t.Errorf("%s does not warn of the variable that loses:\n%s", columns[i], out)
			}
		}
	}

	// Programs that name their own servers drop the suffix. The advice must suit them, and work.
	programs[0] = slices.Insert(programs[0], 1, "-s", cluster.Addrs()[0])
	own := []string{"COXSWAIN_SERVERS=" + cluster.Addrs()[0] + "/namespaces/missing", "SERVER=" + cluster.Addrs()[0], "URL=" + cluster.http[0]}
	for i, program := range programs {
		const advice = "also set COX_NAMESPACE"
		out, err := run(program, own...)
		if err != nil || !warnsOnce(out, "COXSWAIN_SERVERS") || !strings.Contains(out, advice) || strings.Contains(out, "HOST:PORT") {
			t.Errorf("%s with its own servers: %v; want one warning that advises to %s:\n%s", columns[i], err, advice, out)
		}
		out, err = run(program, append(own, "COX_NAMESPACE=missing")...)
		if err == nil || strings.Contains(out, "ignoring") {
			t.Errorf("%s has followed the advice: %v; want no warning, and a missing namespace:\n%s", columns[i], err, out)
		}
	}
}
