package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/verbs"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// TestSubcommandOptions gives every subcommand each option of its siblings, before and after its
// name. One that it does not declare must be a usage error, and for every other one there must be a
// scenario in which TestSubcommandOptionsHaveEffects sees the effect.
func TestSubcommandOptions(t *testing.T) {
	servers, rejected, effective := ports.Refusing(t, 1)[0], 0, 0
	for _, v := range verbs.All() {
		for _, sub := range v.Subcommands {
			for _, o := range v.Union().Options {
				if slices.ContainsFunc(sub.Options, func(own parse.Option) bool { return own.Long == o.Long }) {
					if o.Long == "from-insecure-login" { // it has no effect on loopback
						continue
					}
					if !slices.ContainsFunc(scenarios, func(s scenario) bool { return s.covers(sub.Name, o.Long) }) {
						t.Errorf("no scenario shows the effect of %s --%s", sub.Name, o.Long)
					}
					effective++
					continue
				}
				rejected++
				option, name := strings.Fields("--"+o.Long+" "+o.Value), strings.Fields(sub.Name)[1:]
				for _, words := range [][]string{slices.Concat(option, name), slices.Concat(name, option)} {
					var out strings.Builder
					status := command.Main(context.Background(), verbs.All(), slices.Concat([]string{"cox", "-s", servers, v.Name}, words), nil, &out, &out)
					if status != command.ExitUsage || !strings.Contains(out.String(), "--"+o.Long+" applies only to "+v.Name) {
						t.Errorf("%s %s: exit status %d, %s", v.Name, words, status, &out)
					}
				}
			}
		}
	}
	t.Logf("%d options of siblings are usage errors, and %d have an effect", rejected, effective)
}

// A scenario is a shell script whose output must change with each of the options. Where a valid
// value would only change a timing or need TLS, the rejection of an invalid one counts as the effect.
type scenario struct {
	command string // the subcommand, which the script runs as "it", with the option
	script  string
	options string // separated by commas
}

func (s scenario) covers(command, long string) bool {
	return s.command == command && slices.ContainsFunc(strings.Split(s.options, ", "), func(o string) bool { return strings.Fields(o)[0] == "--"+long })
}

const (
	consumerValues = "--retry-after 1h, --max-attempts 1, --fail-status 3, --postpone-status 3, --keep 1h, --session x"
	limitValues    = "--nodes 5, --bytes 5, --write-rate 5, --watches 5, --sessions 5, --dns on"
	loginValues    = "--from-ca no, --from-cert no, --from-key no, --from-user bob, --from-password-file no, --from-token-file no"
	sourceValues   = "--from-path /other, --from-namespace no, " + loginValues

	asRoot       = "export COX_USER=root COX_PASSWORD_FILE=password; "
	twoVersions  = "cox config set c 1; cox config set c 2; "
	failedJob    = "cox queue put q a; cox queue take q --max-attempts 1 -- false; "
	source       = "cox -s $SOURCE create /m; cox -s $SOURCE create /other; "
	mirrored     = source + "cox mirror reset /m --from $SOURCE --force; "
	failedOver   = mirrored + "cox mirror promote /m --from $NOBODY --force; "
	heldAtSource = "cox -s $SOURCE --session-file s session create --ttl 10m; cox -s $SOURCE --session-file s lock --lease /m/l; "
	withToken    = "cox user add u --no-password; cox user token u --name old --output t; "
	// jobs prints the state of the jobs in q, and the whole minutes until each delayed one is due.
	jobs = `; cox queue items q; cox --json queue items q | sed -n 's/.*"added_ms":\([0-9]*\),"due_ms":\([0-9]*\).*/\1 \2/p' |
		while read added due; do echo $(((due - added + 30000) / 60000)); done`
	// failOnce fails the first job. The second one interrupts cox.
	failOnce = `cox queue put q 3; cox queue put q 0; it q -- sh -c 'read s; [ $s = 3 ] || kill -INT $PPID; exit $s' 2>/dev/null`
)

var scenarios = []scenario{
	{"queue put", "it q a; cox --json queue items q", "--priority 1, --delay 1h"},
	{"queue put", "it q a; it q a", "--key k"},
	{"queue put", "it q a --key k", "--keep x"},
	{"queue put", "it q", "--data-file password"},
	{"queue work", failOnce + jobs, consumerValues + ", --concurrency x, --stop-timeout x, --job-timeout x"},
	{"queue work", strings.Replace(failOnce, "it q", "it q --max-attempts 1", 1) + "; cox queue length f", "--failed-queue f"},
	{"queue take", "cox queue put q a; it q -- sh -c 'exit 3'" + jobs, consumerValues},
	{"queue take", "cox queue put q a; it q --max-attempts 1 -- false", "--failed-queue f"},
	{"queue take", "it q --wait 1ms", "--try"},
	{"queue take", "it q --try", "--wait 1ms"},
	{"queue take", "cox queue put q a; it q -- cat", "--result"},
	{"queue work", "cox queue put q a; it q -- sh -c 'cat; kill -INT $PPID'", "--result"},
	{"queue job", failedJob + "it q $(cox queue failed q | grep -o '/queues/[^ ]*') >/dev/null", "--wait"},
	{"queue requeue", failedJob + "it q", "--all"},
	{"queue cancel", "it q $(cox queue put q a | cut -d' ' -f2)", "--if-data b"},
	{"queue move", "cox queue put q a; it q --to r", "--all"},
	{"queue move", "cox queue put q a; it q --all", "--to r"},
	{"queue schedule", "it --json q s '0 0 1 1 *'", "--zone Asia/Tokyo, --run-missed, --priority 1, --data-file no"},
	{"group join", "it g m -- true", "--session x"},
	{"service register", "it s i h:1 -- cox service list s", "--tags a, --persistent, --session x"},
	{"service register", "it s i h:1 --ttl 1m -- true", "--check true"},
	{"service register", "it s i h:1 --check true -- true", "--ttl x"},
	{"service list", "cox service register --persistent s i h:1 --tags a; it s", "--tag b, --tags b"},
	{"barrier wait", "it b", "--wait x"},
	{"config get", twoVersions + "it c", "--version 1"},
	{"config set", "it c 1; cox config history c", "--comment why, --if-zxid 1"},
	{"config set", "echo 1 >f; it c", "--data-file f"},
	{"config set", `echo '{"type":"string"}' >f; it c 1`, "--schema f"},
	{"config history", asRoot + twoVersions + "it c", "--users"},
	{"config rollback", twoVersions + "it c 1; cox config history c", "--comment why, --if-zxid 0"},
	{"config delete", twoVersions + "it c", "--if-zxid 0"},
	{"session create", "export COX_SESSION_FILE=s; it; cox session | grep timeout; cox sessions | grep -c worker", "--ttl 1m, --name worker"},
	{"user add", "it u", "--new-password-file password, --no-password"},
	{"user password", withToken + "it u", "--new-password-file password"},
	{"user token", withToken + "it u | wc -l; cox user list", "--name n, --output f, --revoke old, --lifetime x"},
	{"user rotate", withToken + "export COX_USER= COX_PASSWORD_FILE= COX_TOKEN_FILE=t; it >/dev/null", "--name no, --lifetime 1h, --grace x"},
	{"user role", "cox user add u admin --no-password; it u", "--no-roles"},
	{"user role", "cox namespace create a; cox namespace create b; cox user add u a --no-password; cox create -p /namespaces/a/etcd/keys/k; " +
		"cox create -p --ttl 1h /namespaces/a/etcd/leases/0000000000000007; it u b", "--force"},
	{"namespace create", "it n; cox namespace list", limitValues},
	{"namespace set", "cox namespace create n; it n; cox namespace list", limitValues},
	{"access copy", "it", "--from $SOURCE"},
	{"access copy", "it --from $SOURCE", loginValues},
	{"access copy", withToken + "it --from $SOURCE $ROOT", "--delete"},
	{"access copy", failedOver + "it --from $SOURCE $ROOT", "--force"},
	{"mirror run", source + "cox create -p /m/x; it /m", "--from $SOURCE"},
	{"mirror run", source + "cox create -p /m/x; it /m --from $SOURCE", loginValues + ", --from-namespace no, --from-path x, --access"},
	{"mirror run", mirrored + "cox mirror switch /m --from $SOURCE; cox mirror forget /m; first /m --from $SOURCE", "--both-ways"},
	{"mirror status", mirrored + "it >/dev/null", "--max-lag 1ms"},
	{"mirror switch", mirrored + "it /m", "--from $SOURCE"},
	{"mirror switch", mirrored + "it /m --from $SOURCE", sourceValues + ", --max-wait x, --undo"},
	{"mirror switch", mirrored + heldAtSource + "it /m --from $SOURCE --max-wait 1ms", "--force"},
	{"mirror promote", mirrored + "it /m", "--from $SOURCE, --rehearsal"},
	{"mirror promote", mirrored + "it /m --rehearsal", "--sequence-gap 5"},
	{"mirror promote", mirrored + "it /m --from $SOURCE", sourceValues + ", --max-wait x, --force"},
	{"mirror reset", source + "it /m --force", "--from $SOURCE"},
	{"mirror reset", source + "it /m --from $SOURCE", "--force"},
	{"mirror reset", source + "it /m --from $SOURCE --force", sourceValues},
	{"mirror reset", failedOver + "it /m --from $SOURCE --force", "--discard-failover"},
	{"mirror forget", failedOver + "it /m", "--force"},
}

func TestSubcommandOptionsHaveEffects(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	for _, s := range scenarios {
		t.Run(s.command, func(t *testing.T) {
			t.Parallel()
			without := s.run(t, "")
			if again := s.run(t, ""); again != without {
				t.Fatalf("the output varies by itself:\n%s\nand:\n%s", without, again)
			}
			for option := range strings.SplitSeq(s.options, ", ") {
				if s.run(t, option) == without {
					t.Errorf("%s has no effect on:\n%s", option, without)
				}
			}
		})
	}
}

// varying matches what differs from run to run: IDs, times, durations, addresses and padding.
var varying = regexp.MustCompile(`\b(0x[0-9a-f]+|[0-9a-f]{10,}|[\d-]{10}[T ][\d:.]+Z?|[\d.]+[mµ]?s|127\.0\.0\.1:\d+)\b| +`)

// run returns the output of the script on new clusters, from the first use of the subcommand on.
func (s scenario) run(t *testing.T, option string) string {
	dir := t.TempDir()
	for name, text := range map[string]string{"super": "root:rootpass\n", "password": "rootpass\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	env := append(os.Environ(), "GORACE="+goRace, "NOBODY="+ports.Refusing(t, 1)[0], "ROOT=--from-user root --from-password-file password")
	variables := []string{"COXSWAIN_SERVERS"}
	if strings.Contains(s.script+s.options, "$SOURCE") {
		variables = append(variables, "SOURCE")
	}
	for _, name := range variables {
		cluster := servertest.Start(t, 1, func(c *server.Config) { c.SuperUserFile = filepath.Join(dir, "super") })
		defer cluster.Stop(0)
		env = append(env, name+"="+cluster.Addrs()[0])
	}
	if slices.Contains([]string{"user", "namespace", "access", "mirror"}, strings.Fields(s.command)[0]) {
		s.script = asRoot + s.script
	}
	// first is like it, but interrupts the command after its first line.
	const marker = "== the subcommand"
	command := "cox " + s.command + " " + option + ` "$@"`
	functions := "it() { echo " + marker + " >&3; " + command + `; echo "status $?" >&3; }
		first() { echo ` + marker + `; sh -c 'echo $$; exec ` + command + `' sh "$@" 2>&1 | { read pid; head -1; kill $pid 2>/dev/null; }; }
		exec 3>&1; `
	sh := exec.Command("sh", "-c", functions+s.script+"; true")
	sh.Dir, sh.Env = dir, env
	out, err := sh.CombinedOutput()
	setup, text, found := strings.Cut(string(out), marker)
	if err != nil || !found {
		t.Fatalf("%v: %s", err, setup)
	}
	return varying.ReplaceAllString(text, " ")
}
