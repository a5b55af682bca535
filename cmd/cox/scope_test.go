package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/verbs"
	"github.com/coxswain-io/coxswain/internal/test/support/decoy"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// trait describes a command of the walk.
type trait uint8

const (
	onPath  trait = 1 << iota // without the namespace, a member must get a hint
	query                     // it must work with -r and without a quorum
	follows                   // it runs until it is interrupted
	refused                   // it must fail, because it concerns more than the namespace
)

// A walkStep is a script whose last command is under test, and a part of its output in the
// namespace. The steps depend on their predecessors.
type walkStep struct {
	script, want string
	traits       trait
}

const read = onPath | query

var walk = []walkStep{
	{"get /data", "inside", read}, {"ls /data", "inside", read}, {"tree /data", "inside", read},
	{"exists /data/inside", "", read}, {"stat /data/inside", "cZxid", read}, {"getAcl /data/inside", "", read},
	{"find /data", "inside", read}, {"grep i /data", "inside", read}, {"du /data", "inside", read},
	{"getAllChildrenNumber /data/inside", "0", read}, {"export /data", "inside", read},
	{"diff /data/inside /data/inside", "", read}, {"import --dry-run $EXPORT", "imported", read},
	{"listquota /data/inside", "100000", read}, {"listquota", "100000", query},
	{"why x-absent", "", read}, {"why /locks/x", "inside", read}, {"observe --count 1 x", "inside", read},
	{"group list x", "inside", read}, {"service list x", "inside", read}, {"service list", "x", read},
	{"mirror status /data", "No mirrors", read},
	{"config get x", "inside", read}, {"config history x", "inside", read},
	{"acl check narrow write /config", "yes", query}, {"whoami", "roles    admin", query},
	{"sessions", "inside", query}, {"namespace list", "inside", query}, {"user list", "inside", query},
	{"user role inside", "inside", query}, {"role list", "cdrwa /config", query},

	{"watch --initial -r /data", "inside", onPath | follows}, {"group watch x", "inside", onPath | follows},
	{"service watch x", "inside", onPath | follows}, {"config watch x", "inside", onPath | follows},
	{"addWatch /data\nset /data inside", "DataChanged", onPath}, {"addWatch /data\nremovewatches /data", "", 0},

	{"create /new 1", "/new", onPath}, {"set /new 2", "", onPath}, {"put /new 3", "", onPath}, {"touch /new", "", onPath},
	{"incr /new", "4", onPath}, {"setAcl /new world:anyone:r", "", onPath}, {"cp /data /copy", "", onPath},
	{"mv /copy /moved", "", onPath}, {"deleteall /moved", "", onPath}, {"delete /new", "", onPath},
	{"multi create /m", "/m", onPath}, {"txn check /m then delete /m", "", onPath}, {"import $EXPORT", "", onPath},
	{"create -e /own\ngetEphemerals", "/own", onPath},
	{"setquota -N 50 /data", "50", 0}, {"delquota /data", "", 0},
	{"lock y -- true", "", onPath}, {"lock --lease y\nunlock y", "", onPath}, {"elect y v -- true", "", onPath},
	{"semaphore --permits 1 y -- true", "", onPath}, {"group join y m -- true", "", onPath},
	{"queue put y job", "/queues/y", onPath}, {"queue length y", "1", onPath}, {"queue take --try y", "job", onPath},
	{"queue put w job\nqueue items w", `"job"`, onPath}, {"queue move w --all --to v", "/queues/v", onPath},
	{"queue items x", "inside", read}, {"queue list", "x", read}, {"config list", "x", read}, {"queue put z job\ncreate /queues/z/items/500-0000000000\nqueue cancel z 500-0000000000", "", onPath},
	{"queue put u payload\nqueue work u -- cat", "payload", onPath | follows},
	{"queue put t job\ncreate /queues/t/items/500-0000000000\nqueue abort t 500-0000000000", "", onPath},
	{"queue job t 500-0000000000", "/queues/t/items/500-0000000000", onPath},
	{"queue failed y", "", onPath}, {"queue requeue y --all", "", onPath}, {"queue pause y", "", onPath}, {"queue resume y", "", onPath},
	{"queue schedule y s @daily", "@daily", onPath}, {"queue schedules y", "@daily", onPath}, {"queue unschedule y s", "", onPath},
	{"limiter y --rate 100/s", "", onPath},
	{"once y key -- true", "", onPath},
	{"barrier raise y", "", onPath}, {"barrier lift y", "", onPath}, {"barrier wait y", "", onPath},
	{"service register --persistent y a 10.0.0.2:80", "", onPath}, {"service deregister y a", "", onPath},
	{"config set y 1", "", onPath}, {"create /config/y/.schema {}\nconfig schema y", "{}", onPath}, {"config rollback y 1", "", onPath}, {"config delete y", "", onPath},
	{"connect\nget /data", "inside", onPath}, {"close\nconnect $SERVERS\nget /data", "inside", onPath},

	{"role set contractor cdrw /", "", 0}, {"user add carol contractor --no-password", "", 0},
	{"user role carol inside", "", 0}, {"user token carol", "carol:", 0},
	{"user password carol --new-password-file $EXPORT", "", 0}, {"user delete carol", "", 0}, {"role delete contractor", "", 0},
	{"namespace set inside --dns off", "", 0},
	{"role set decoy r /", "", refused}, {"role delete decoy", "", refused},
	{"user add mallory admin --no-password", "", refused}, {"user role inside decoy", "", refused},
	{"user role decoy inside", "", refused}, {"user role decoy", "", refused}, {"user token decoy", "", refused},
	{"user password decoy --new-password-file $EXPORT", "", refused}, {"user delete decoy", "", refused},
	{"namespace create other", "", refused}, {"namespace set decoy --dns off", "", refused},
	{"namespace delete decoy", "", refused}, {"namespace list decoy", "", refused},
	{"access open", "", refused}, {"access required", "", refused}, {"access copy", "", refused},
	{"access dns", "", refused}, {"access dns on", "", refused},
	{"kill-session $OUTSIDE", "", refused}, {"kill-session $INSIDE", "Killed", 0},
}

// notInWalk concern only the shell, the caller's own session or token, or the servers. The mirror
// commands need a second cluster, and are tested with namespaces in mirroraccess.txtar.
var notInWalk = []string{
	"help", "version", "completion", "history", "redo", "quit", "printwatches",
	"session", "session create", "session keep", "session end", "login", "user rotate", "sync", "status",
	"mirror run", "mirror switch", "mirror reset", "mirror promote", "mirror forget", "mirror source-gone",
	"queue progress", // it needs a claim; see queuejob.txtar
}

func TestNamespaceWalkCoversEveryCommand(t *testing.T) {
	for _, v := range runnableVerbs() {
		walked := slices.ContainsFunc(walk, func(s walkStep) bool {
			return strings.Contains(strings.ReplaceAll("\n"+s.script+"\n", "\n", " \n"), "\n"+v.Name+" ")
		})
		if !walked && !slices.Contains(notInWalk, v.Name) {
			t.Errorf("the namespace walk has no step for cox %s", v.Name)
		}
	}
}

// walkOutput collects both output streams, and calls stop once they contain until.
type walkOutput struct {
	mu    sync.Mutex
	text  strings.Builder
	until string
	stop  func()
}

func (o *walkOutput) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.text.Write(p); o.until != "" && strings.Contains(o.text.String(), o.until) {
		o.stop()
	}
	return len(p), nil
}

// run runs the script with a token and global options, and returns its output and first error.
func (step walkStep) run(t *testing.T, c *decoy.Cluster, token string, options ...string) (string, error) {
	t.Helper()
	tokenFile, export := filepath.Join(t.TempDir(), "token"), filepath.Join(t.TempDir(), "export")
	for file, text := range map[string]string{tokenFile: token, export: `{"coxswain_export":1,"root":"/imported"}` + "\n" + `{"path":"."}`} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	out := &walkOutput{stop: cancel}
	if step.traits&follows != 0 {
		out.until = step.want
	}
	variables := strings.NewReplacer("$EXPORT", export, "$SERVERS", c.Addrs()[0], "$INSIDE", c.InsideSession.String(), "$OUTSIDE", c.OutsideSession.String())
	script := variables.Replace(step.script)
	args := slices.Concat([]string{"cox", "-s", c.Addrs()[0], "--token-file", tokenFile, "--timeout", "30s"}, options)
	status := command.ExitDone
	if step.traits&follows == 0 {
		status = command.Main(ctx, verbs.All(), args, strings.NewReader(script), out, out)
	} else { // an interrupted script fails, so use single commands
		for line := range strings.Lines(script) {
			if status == command.ExitDone {
				status = command.Main(ctx, verbs.All(), slices.Concat(args, strings.Fields(line)), strings.NewReader(""), out, out)
			}
		}
	}
	if status != command.ExitDone {
		return out.text.String(), fmt.Errorf("exit status %d", status)
	}
	return out.text.String(), nil
}

func TestEveryCommandHonoursOrRejectsNamespace(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	c := decoy.Start(t, 1)
	for _, step := range walk {
		output, err := step.run(t, c, c.Administrator, "-n", decoy.Inside)
		c.Check(t, "cox "+step.script, output)
		if step.traits&refused != 0 && (err == nil || !strings.Contains(output, "namespace "+decoy.Inside)) {
			t.Errorf("cox %s did not reject the namespace: %s", step.script, output)
		} else if step.traits&refused == 0 && (err != nil || !strings.Contains(output, step.want)) {
			t.Errorf("cox %s: got %q, %v; want %q", step.script, output, err, step.want)
		}
	}
}

func TestEveryCommandHintsAtOmittedNamespace(t *testing.T) {
	t.Parallel()
	c := decoy.Start(t, 1)
	// Absent nodes must not look like an empty result either.
	absent := strings.NewReplacer("/data", "/absent", " x", " absent", "/locks/x", "/absent")
	for _, step := range walk {
		for _, step.script = range slices.Compact([]string{step.script, absent.Replace(step.script)}) {
			if step.want = "--namespace inside selects"; step.traits&onPath == 0 {
				continue
			}
			if output, _ := step.run(t, c, c.Member); !strings.Contains(output, step.want) {
				t.Errorf("cox %s gave no hint: %q", step.script, output)
			}
		}
	}
}

func TestEveryQueryWorksWithoutQuorum(t *testing.T) {
	t.Parallel()
	c := decoy.Start(t, 2)
	c.LoseQuorum()
	for _, step := range walk {
		if step.traits&query == 0 {
			continue
		}
		if output, err := step.run(t, c, c.Administrator, "-r", "-n", decoy.Inside); err != nil || !strings.Contains(output, step.want) {
			t.Fatalf("cox -r %s: got %q, %v; want %q", step.script, output, err, step.want)
		}
	}
}
