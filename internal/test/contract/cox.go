package contract

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

// coxClient runs one cox process per call. The processes share a session file.
type coxClient struct {
	program string
	dir     string // holds the token and the session file
	env     []string
	options []string
}

func dialCox(ctx context.Context, d *Deployment, o Options) (Client, error) {
	dir, err := os.MkdirTemp(d.dir, "cox")
	if err != nil {
		return nil, err
	}
	token := filepath.Join(dir, "token")
	if err := os.WriteFile(token, []byte(o.Token.Reveal()), 0o600); err != nil {
		return nil, err
	}
	c := &coxClient{program: d.cox, dir: dir, env: []string{
		"COXSWAIN_SERVERS=" + strings.Join(nativeAddrs(o.Endpoints), ","),
		"COX_CA=" + d.file("tls-ca"), "COX_TOKEN_FILE=" + token,
	}}
	if c.options = []string{"--json", "--waitforconnection", "--timeout=1m"}; d.namespace != "" {
		c.options = append(c.options, "--namespace", d.namespace)
	}
	if err := c.run(ctx, nil, "session", "create", "--ttl", o.TTL.String()); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return c, nil
}

// stream runs cox and passes each JSON object that it prints to handle.
func (c *coxClient) stream(ctx context.Context, handle func([]byte) error, args ...string) error {
	cmd := exec.CommandContext(ctx, c.program, slices.Concat(c.options, args)...)
	var stderr bytes.Buffer
	cmd.Env, cmd.Stderr = c.env, &stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	var object json.RawMessage
	for decoder := json.NewDecoder(stdout); decoder.Decode(&object) == nil; {
		err = errors.Join(err, handle(object))
	}
	if err = errors.Join(err, cmd.Wait()); err == nil {
		return nil
	}
	err = fmt.Errorf("cox %q: %w: %s", args, err, &stderr)
	for line := range bytes.Lines(stderr.Bytes()) {
		var failure struct{ Error struct{ Name string } }
		if json.Unmarshal(line, &failure) == nil {
			err = classify(failure.Error.Name, err)
		}
	}
	return err
}

// run runs a command in the session and decodes its output into result.
func (c *coxClient) run(ctx context.Context, result any, args ...string) error {
	decode := func(object []byte) error { return json.Unmarshal(object, &result) }
	return c.stream(ctx, decode, append([]string{"--session-file", filepath.Join(c.dir, "session")}, args...)...)
}

func (c *coxClient) Get(ctx context.Context, path string) (client.Node, error) {
	var node struct {
		Data string
		Stat statJSON
	}
	err := c.run(ctx, &node, "get", path)
	return client.Node{Data: []byte(node.Data), Stat: node.Stat.stat()}, err
}

func (c *coxClient) Set(ctx context.Context, path, data string, g Guard) (client.Stat, error) {
	args := []string{"multi", fmt.Sprintf("set %s %q", path, data)}
	if g.Version != nil {
		args[1] += fmt.Sprint(" -v ", *g.Version)
	}
	if g.Hold != nil {
		args = append(args, fmt.Sprintf("check %s --if-czxid %v", g.Hold.Node, g.Hold.Fence))
	}
	var multi struct{ Results [1]struct{ Stat statJSON } }
	err := c.run(ctx, &multi, args...)
	return multi.Results[0].Stat.stat(), err
}

func (c *coxClient) CreateEphemeral(ctx context.Context, path string) error {
	return c.run(ctx, nil, "create", "-e", path)
}

func (c *coxClient) Lock(ctx context.Context, path string, wait time.Duration) (Hold, error) {
	return c.acquire(ctx, wait, "lock", path)
}

func (c *coxClient) Campaign(ctx context.Context, path, value string, wait time.Duration) (Hold, error) {
	return c.acquire(ctx, wait, "elect", path, value)
}

func (c *coxClient) acquire(ctx context.Context, wait time.Duration, args ...string) (Hold, error) {
	var granted struct {
		Node  string
		Fence uint64
	}
	err := c.run(ctx, &granted, append(args, "--lease", "--wait", wait.String())...)
	if errors.Is(err, context.DeadlineExceeded) {
		return Hold{}, ErrHeld
	}
	return Hold{granted.Node, client.Zxid(granted.Fence)}, err
}

func (c *coxClient) Release(ctx context.Context, hold Hold) error {
	return c.run(ctx, nil, "unlock", path.Dir(hold.Node))
}

func (c *coxClient) Holders(ctx context.Context, path string) ([]string, error) {
	var explanation explanationJSON
	err := c.run(ctx, &explanation, "why", path)
	return explanation.holders(), err
}

func (c *coxClient) Leader(ctx context.Context, path string) (string, error) {
	var term struct{ Data string }
	err := c.run(ctx, &term, "observe", "--count", "1", path)
	return term.Data, err
}

func (c *coxClient) Watch(ctx context.Context, path string, since client.Zxid, report func(client.Event)) error {
	return c.stream(ctx, func(object []byte) error {
		var line struct{ Event eventJSON }
		err := json.Unmarshal(object, &line)
		if err == nil && line.Event.Type != "Ended" {
			report(line.Event.event())
		}
		return err
	}, "watch", "--since", since.String(), path)
}

func (c *coxClient) Renew(ctx context.Context) error { return c.run(ctx, nil, "sync") }

func (c *coxClient) Close(ctx context.Context) error {
	return errors.Join(c.run(ctx, nil, "session", "end"), os.RemoveAll(c.dir))
}
