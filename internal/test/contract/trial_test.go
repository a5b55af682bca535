package contract

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// A trial is one scenario of the client contract, run in one language. By default its program logs
// in as Member and works in Namespace, as does its operator. In paths and commands, $N stands for a
// name that no other trial uses.
type trial struct {
	*scenario
	name    string
	command []string
	env     map[string]string
	outage  *link // set by duringOutage
}

func newTrial(t *testing.T, command []string) *trial {
	tr := &trial{scenario: newScenario(t, Member), name: rand.Text(), command: command}
	tr.env = map[string]string{
		"PATH": os.Getenv("PATH"), "COX": deployment.cox,
		"TTL":    "600", // no session expires unless the scenario kills it
		"COX_CA": deployment.file("tls-ca"), "COX_TOKEN_FILE": tr.tokenFile(Member), "COX_NAMESPACE": Namespace,
	}
	tr.connectTo(deployment.Endpoints[0])
	return tr
}

func (t *trial) expand(text string) string { return strings.ReplaceAll(text, "$N", t.name) }

func (t *trial) connectTo(e Endpoint) {
	t.env["COXSWAIN_SERVERS"], t.env["COXSWAIN_HTTP_SERVERS"] = e.Native, e.HTTP
}

func (t *trial) tokenFile(user string) string {
	file := filepath.Join(t.TempDir(), user)
	t.ok("write token", os.WriteFile(file, []byte(deployment.Tokens[user].Reveal()), 0o600))
	return file
}

// eventually polls until done returns true.
func (t *trial) eventually(what string, done func() bool) {
	t.Helper()
	testkit.Until(t.ctx, t, what, done)
}

// create creates a node and its parents as the operator.
func (t *trial) create(path, data string, options ...client.CreateOption) {
	t.Helper()
	_, _, err := t.operator.Create(t.ctx, t.expand(path), []byte(data), append(options, client.Parents())...)
	t.ok("create "+path, err)
}

func (t *trial) set(path, data string) {
	t.Helper()
	_, err := t.operator.Set(t.ctx, t.expand(path), []byte(data))
	t.ok("set "+path, err)
}

// data returns a node's data, or "absent".
func (t *trial) data(path string) string {
	t.Helper()
	node, err := t.operator.Get(t.ctx, t.expand(path))
	if errors.Is(err, client.ErrNoNode) {
		return "absent"
	}
	t.ok("get "+path, err)
	return string(node.Data)
}

// owner returns the session that owns an ephemeral node in a subtree, or 0 if there is none.
func (t *trial) owner(path string) client.SessionID {
	t.Helper()
	names, stat, err := t.operator.Children(t.ctx, t.expand(path))
	if errors.Is(err, client.ErrNoNode) {
		return 0
	}
	t.ok("list "+path, err)
	owner := client.SessionID(stat.Owner)
	for i := 0; owner == 0 && i < len(names); i++ {
		owner = t.owner(path + "/" + names[i])
	}
	return owner
}

// expire kills the session that owns an ephemeral node in a subtree.
func (t *trial) expire(path string) {
	t.Helper()
	t.ok("kill the owner of "+path, t.operator.KillSession(t.ctx, t.owner(path)))
}

// A link is a relay between a trial's program and its server.
type link struct {
	silence   atomic.Pointer[chan struct{}] // closed to end the silence
	swallowed atomic.Bool                   // something was sent during the silence
}

// throughLink makes programs that start later connect through a link.
func (t *trial) throughLink() *link {
	l := new(link)
	t.connectTo(t.relay(deployment.Endpoints[0], func() bool {
		silence := l.silence.Load()
		if silence == nil {
			return true
		}
		l.swallowed.Store(true)
		select {
		case <-*silence:
		case <-t.ctx.Done():
		}
		return false
	})[0])
	return l
}

// silent drops all traffic until the returned function is called, which breaks the connections
// that have lost data.
func (l *link) silent() (repair func()) {
	silence := make(chan struct{})
	l.silence.Store(&silence)
	return func() {
		l.silence.Store(nil)
		close(silence)
	}
}
