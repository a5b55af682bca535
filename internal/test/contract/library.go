package contract

import (
	"cmp"
	"context"
	_ "embed" // for the drivers
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/clients"
)

var (
	//go:embed drivers/driver.py
	pythonDriver string
	//go:embed drivers/driver.mjs
	nodeDriver string
)

// AddLibraries adds the Python and TypeScript packages to [Protocols], once. If python3 or npm is
// missing, it says so and adds neither. The drivers exit with this process.
var AddLibraries = sync.OnceValue(func() error {
	for _, tool := range []string{"python3", "npm"} {
		if _, err := exec.LookPath(tool); err != nil {
			fmt.Println("NOT TESTED: the Python and TypeScript clients:", err)
			return nil
		}
	}
	dir, err := clients.Install()
	if err != nil {
		return err
	}
	python, pythonErr := startDriver(dir, filepath.Join(dir, "python/bin/python"), "-c", pythonDriver)
	node, nodeErr := startDriver(dir, "node", "--input-type=module", "-e", nodeDriver)
	Protocols = append(Protocols, Protocol{"python", python.dial}, Protocol{"typescript", node.dial})
	return errors.Join(pythonErr, nodeErr)
})

// A driver is a process that runs many clients of one package. It reads a driverRequest per line, and
// writes a driverMessage for each event and one for the outcome. It adds no retries of its own.
type driver struct {
	ids atomic.Int64

	sending  sync.Mutex
	requests *json.Encoder

	mu    sync.Mutex
	calls map[int64]func(driverMessage)
}

type driverRequest struct {
	ID      int64             `json:"id"`
	Client  int64             `json:"client"`
	Method  string            `json:"method"`
	Path    string            `json:"path,omitempty"`
	Data    string            `json:"data"`
	Version *int64            `json:"version,omitempty"`
	Fence   string            `json:"fence,omitempty"` // identifies a hold
	Since   string            `json:"since,omitempty"`
	MS      int64             `json:"ms"` // a wait, or the session's TTL
	Servers []string          `json:"servers,omitempty"`
	Options map[string]string `json:"options,omitempty"`
}

type driverMessage struct {
	ID            int64
	Event         *eventJSON
	Error, Detail string // the class of the exception
	Result        struct {
		Text, Node string
		Fence      hexZxid
		Stat       statJSON
	}
}

func startDriver(dir, program string, args ...string) (*driver, error) {
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stderr, cmd.Env = dir, os.Stderr, []string{}
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return nil, err
	}
	d := &driver{requests: json.NewEncoder(in), calls: map[int64]func(driverMessage){}}
	go d.dispatch(out)
	return d, nil
}

func (d *driver) dispatch(out io.Reader) {
	for messages := json.NewDecoder(out); ; {
		var m driverMessage
		if err := messages.Decode(&m); err != nil {
			panic(fmt.Sprint("a client driver failed: ", err))
		}
		d.mu.Lock()
		if receive := d.calls[m.ID]; receive != nil {
			receive(m)
		}
		d.mu.Unlock()
	}
}

// libraryClient is one client in a driver.
type libraryClient struct {
	*driver
	id          int64
	diagnostics *httpClient // the packages have no equivalent of cox why
}

func (d *driver) dial(ctx context.Context, deployment *Deployment, o Options) (Client, error) {
	c := &libraryClient{d, d.ids.Add(1), newHTTPClient(deployment, o)}
	r := driverRequest{Method: "dial", MS: o.TTL.Milliseconds(), Options: map[string]string{"token": o.Token.Reveal(), "ca": deployment.file("tls-ca")}}
	if deployment.namespace != "" {
		r.Options["namespace"] = deployment.namespace
	}
	for _, e := range o.Endpoints {
		r.Servers = append(r.Servers, e.HTTP)
	}
	_, err := c.call(ctx, r, nil)
	return c, errors.Join(err, clients.Track())
}

// call sends r and returns its outcome. It cancels the request if ctx is done first.
func (c *libraryClient) call(ctx context.Context, r driverRequest, report func(eventJSON)) (driverMessage, error) {
	r.ID, r.Client = c.ids.Add(1), c.id
	var inbox []driverMessage // guarded by c.mu; unbounded, so that a slow watcher delays no other call
	arrived := make(chan struct{}, 1)
	c.mu.Lock()
	c.calls[r.ID] = func(m driverMessage) {
		if inbox = append(inbox, m); len(arrived) == 0 {
			arrived <- struct{}{}
		}
	}
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.calls, r.ID)
	}()
	for err := c.send(r); err == nil; {
		select {
		case <-ctx.Done():
			return driverMessage{}, errors.Join(ctx.Err(), c.send(driverRequest{ID: r.ID, Method: "cancel"}))
		case <-arrived:
		}
		c.mu.Lock()
		messages := inbox
		inbox = nil
		c.mu.Unlock()
		for _, m := range messages {
			if m.Event == nil {
				return m, m.err()
			}
			report(*m.Event)
		}
	}
	return driverMessage{}, errors.New("the driver has exited")
}

func (d *driver) send(r driverRequest) error {
	d.sending.Lock()
	defer d.sending.Unlock()
	return d.requests.Encode(r)
}

func (m driverMessage) err() error {
	if m.Error == "" {
		return nil
	}
	codes := map[string]string{"WaitTimeout": "Held", "Conflict": "BadVersion"}
	return classify(cmp.Or(codes[m.Error], m.Error), fmt.Errorf("%s: %s", m.Error, m.Detail))
}

func (c *libraryClient) do(ctx context.Context, r driverRequest) error {
	_, err := c.call(ctx, r, nil)
	return err
}

func (c *libraryClient) Get(ctx context.Context, path string) (client.Node, error) {
	m, err := c.call(ctx, driverRequest{Method: "get", Path: path}, nil)
	return client.Node{Data: []byte(m.Result.Text), Stat: m.Result.Stat.stat()}, err
}

func (c *libraryClient) Set(ctx context.Context, path, data string, g Guard) (client.Stat, error) {
	r := driverRequest{Method: "set", Path: path, Data: data, Version: g.Version}
	if g.Hold != nil {
		r.Fence = g.Hold.Fence.String()
	}
	m, err := c.call(ctx, r, nil)
	return m.Result.Stat.stat(), err
}

func (c *libraryClient) CreateEphemeral(ctx context.Context, path string) error {
	return c.do(ctx, driverRequest{Method: "ephemeral", Path: path})
}

func (c *libraryClient) Lock(ctx context.Context, path string, wait time.Duration) (Hold, error) {
	m, err := c.call(ctx, driverRequest{Method: "lock", Path: path, MS: wait.Milliseconds()}, nil)
	return Hold{m.Result.Node, client.Zxid(m.Result.Fence)}, err
}

func (c *libraryClient) Campaign(ctx context.Context, path, value string, wait time.Duration) (Hold, error) {
	m, err := c.call(ctx, driverRequest{Method: "campaign", Path: path, Data: value, MS: wait.Milliseconds()}, nil)
	return Hold{m.Result.Node, client.Zxid(m.Result.Fence)}, err
}

func (c *libraryClient) Release(ctx context.Context, hold Hold) error {
	return c.do(ctx, driverRequest{Method: "release", Fence: hold.Fence.String()})
}

func (c *libraryClient) Holders(ctx context.Context, path string) ([]string, error) {
	return c.diagnostics.Holders(ctx, path)
}

func (c *libraryClient) Leader(ctx context.Context, path string) (string, error) {
	m, err := c.call(ctx, driverRequest{Method: "leader", Path: path}, nil)
	return m.Result.Text, err
}

func (c *libraryClient) Watch(ctx context.Context, path string, since client.Zxid, report func(client.Event)) error {
	_, err := c.call(ctx, driverRequest{Method: "watch", Path: path, Since: since.String()}, func(e eventJSON) {
		if e.Type == "Snapshot" {
			e.Type, e.From = "Gap", hexZxid(since)
		}
		since = client.Zxid(e.Zxid)
		report(e.event())
	})
	return err
}

func (c *libraryClient) Renew(ctx context.Context) error {
	return c.do(ctx, driverRequest{Method: "renew"})
}

func (c *libraryClient) Close(ctx context.Context) error {
	c.diagnostics.http.CloseIdleConnections()
	if ctx.Err() != nil { // a cancellation would leave the client renewing its session
		return errors.Join(ctx.Err(), c.send(driverRequest{ID: c.ids.Add(1), Client: c.id, Method: "close"}))
	}
	return c.do(ctx, driverRequest{Method: "close"})
}
