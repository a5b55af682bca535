package contract

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

// errUnavailable marks a failure that another attempt or server may not have.
var errUnavailable = errors.New("server unavailable")

// errLimited marks a rejection that waiting may resolve.
var errLimited = errors.New("limit reached")

// httpClient sends each request to the next server, as a round-robin load balancer would.
type httpClient struct {
	options   Options
	http      http.Client
	session   string
	namespace string
	requests  atomic.Uint32
}

type httpRequest struct {
	method, target, body string
	hold                 *Hold
	idempotencyKey       string
	wait                 time.Duration // how long the server may delay its response
}

// newHTTPClient returns a client without a session.
func newHTTPClient(d *Deployment, o Options) *httpClient {
	c := &httpClient{options: o, namespace: d.namespace}
	c.http.Transport = &http.Transport{
		TLSClientConfig: d.tls, TLSHandshakeTimeout: attemptTimeout,
		DialContext: (&net.Dialer{Timeout: attemptTimeout}).DialContext,
	}
	return c
}

func dialHTTP(ctx context.Context, d *Deployment, o Options) (Client, error) {
	c := newHTTPClient(d, o)
	var opened struct{ Session string }
	request := httpRequest{method: "POST", target: "/v1/sessions?ttl=" + o.TTL.String()}
	if err := c.do(ctx, request, &opened); err != nil {
		c.http.CloseIdleConnections()
		return nil, err
	}
	c.session = opened.Session
	return c, nil
}

// send makes one attempt and converts a problem document to an error.
func (c *httpClient) send(ctx context.Context, r httpRequest) (*http.Response, error) {
	endpoint := c.options.Endpoints[int(c.requests.Add(1)-1)%len(c.options.Endpoints)]
	request, err := http.NewRequestWithContext(ctx, r.method, "https://"+endpoint.HTTP+r.target, strings.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	if query := request.URL.Query(); c.namespace != "" {
		query.Set("namespace", c.namespace)
		request.URL.RawQuery = query.Encode()
	}
	request.Header.Set("Authorization", "Bearer "+c.options.Token.Reveal())
	if c.session != "" {
		request.Header.Set("Coxswain-Session", c.session)
	}
	if r.hold != nil {
		request.Header.Set("Coxswain-Hold", fmt.Sprintf("%s@%v", r.hold.Node, r.hold.Fence))
	}
	if r.idempotencyKey != "" {
		request.Header.Set("Idempotency-Key", r.idempotencyKey)
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, errors.Join(errUnavailable, err)
	}
	if response.StatusCode < http.StatusMultipleChoices {
		return response, nil
	}
	defer response.Body.Close()
	var problem struct{ Code, Detail, Outcome string }
	if err := json.NewDecoder(response.Body).Decode(&problem); err != nil {
		return nil, errors.Join(errUnavailable, err)
	}
	err = fmt.Errorf("%s %s at %s: %s: %+v", r.method, r.target, endpoint.HTTP, response.Status, problem)
	if problem.Outcome == "unknown" || problem.Code == "SessionMoved" ||
		response.StatusCode == http.StatusServiceUnavailable {
		return nil, errors.Join(errUnavailable, err)
	}
	if response.StatusCode == http.StatusTooManyRequests {
		err = errors.Join(errLimited, err)
	}
	return nil, classify(problem.Code, err)
}

// do retries a request until a server gives a definite response, and decodes that into result.
func (c *httpClient) do(ctx context.Context, r httpRequest, result any) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, r.wait+c.options.TTL/2)
		response, err := c.send(attempt, r)
		if err == nil {
			if err = json.NewDecoder(response.Body).Decode(&result); err != nil {
				err = errors.Join(errUnavailable, err)
			}
			response.Body.Close()
		}
		cancel()
		if !errors.Is(err, errUnavailable) || !pause(ctx, pollInterval) {
			return err
		}
	}
}

func (c *httpClient) Get(ctx context.Context, path string) (client.Node, error) {
	var node struct {
		Text string
		Stat statJSON
	}
	err := c.do(ctx, httpRequest{method: "GET", target: "/v1/nodes" + path + "?as=text"}, &node)
	return client.Node{Data: []byte(node.Text), Stat: node.Stat.stat()}, err
}

func (c *httpClient) Set(ctx context.Context, path, data string, g Guard) (client.Stat, error) {
	r := httpRequest{method: "PUT", target: "/v1/nodes" + path, body: data, hold: g.Hold, idempotencyKey: rand.Text()}
	if g.Version != nil {
		r.target += fmt.Sprint("?version=", *g.Version)
	}
	var node struct{ Stat statJSON }
	err := c.do(ctx, r, &node)
	return node.Stat.stat(), err
}

func (c *httpClient) CreateEphemeral(ctx context.Context, path string) error {
	return c.do(ctx, httpRequest{method: "POST", target: "/v1/nodes" + path + "?kind=ephemeral"}, nil)
}

func (c *httpClient) Lock(ctx context.Context, path string, wait time.Duration) (Hold, error) {
	return c.Campaign(ctx, path, "", wait) // the routes differ only in the path
}

func (c *httpClient) Campaign(ctx context.Context, path, value string, wait time.Duration) (Hold, error) {
	var granted struct {
		Hold        string
		Fence, Term uint64
	}
	r := httpRequest{method: "POST", target: "/v1" + path + "?wait=" + wait.String(), body: value, wait: wait}
	err := c.do(ctx, r, &granted)
	node, _, _ := strings.Cut(granted.Hold, "@")
	return Hold{node, client.Zxid(max(granted.Fence, granted.Term))}, err
}

func (c *httpClient) Release(ctx context.Context, hold Hold) error {
	return c.do(ctx, httpRequest{method: "DELETE", target: "/v1" + path.Dir(hold.Node), hold: &hold}, nil)
}

func (c *httpClient) Holders(ctx context.Context, path string) ([]string, error) {
	var explanation explanationJSON
	err := c.do(ctx, httpRequest{method: "GET", target: "/v1" + path}, &explanation)
	return explanation.holders(), err
}

func (c *httpClient) Leader(ctx context.Context, path string) (string, error) {
	var term struct{ Text string }
	err := c.do(ctx, httpRequest{method: "GET", target: "/v1" + path}, &term)
	return term.Text, err
}

func (c *httpClient) Watch(ctx context.Context, path string, since client.Zxid, report func(client.Event)) error {
	for ; ctx.Err() == nil; pause(ctx, pollInterval) {
		response, err := c.send(ctx, httpRequest{method: "GET", target: fmt.Sprintf("/v1/watch%s?since=%v", path, since)})
		if errors.Is(err, errUnavailable) {
			continue
		}
		if err != nil {
			return err
		}
		for lines := bufio.NewScanner(response.Body); lines.Scan(); {
			// A line that a broken connection truncated is sent again after the reconnect.
			var e eventJSON
			data, ok := strings.CutPrefix(lines.Text(), "data: ")
			if ok && json.Unmarshal([]byte(data), &e) == nil && e.Zxid != 0 {
				since = client.Zxid(e.Zxid)
				report(e.event())
			}
		}
		response.Body.Close()
	}
	return ctx.Err()
}

func (c *httpClient) Renew(ctx context.Context) error {
	return c.do(ctx, httpRequest{method: "PUT", target: "/v1/session"}, nil)
}

func (c *httpClient) Close(ctx context.Context) error {
	defer c.http.CloseIdleConnections()
	return c.do(ctx, httpRequest{method: "DELETE", target: "/v1/session"}, nil)
}
