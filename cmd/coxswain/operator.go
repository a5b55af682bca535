package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/ports/admin"
	"github.com/coxswain-io/coxswain/server"
)

// operator is a client for the admin socket in a server's data directory.
type operator struct {
	ctx    context.Context // context for the whole command
	dir    string
	socket string
	http   http.Client
	out    io.Writer
	json   bool
}

// newOperator returns the operator for the server that [localDataDir] finds.
func newOperator(c *cli.Context, fallbackDir string) (*operator, error) {
	dir, err := localDataDir(c, fallbackDir)
	if err != nil {
		return nil, err
	}
	o := &operator{dir: dir, out: os.Stdout, json: c.Bool("json")}
	if o.socket, err = admin.SocketPath(o.dir); err != nil {
		return nil, fmt.Errorf("cannot reach the admin socket: %w; run the server with a shorter --data-dir", err)
	}
	o.http.Transport = &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", o.socket)
	}}
	return o, nil
}

// call sends a request whose response is the server status.
func (o *operator) call(method, path string, query url.Values) (status server.Status, err error) {
	err = o.request(method, path, query, &status)
	return status, err
}

// request sends a request and decodes the JSON response into result.
func (o *operator) request(method, path string, query url.Values, result any) error {
	target := url.URL{Scheme: "http", Host: "coxswain", Path: path, RawQuery: query.Encode()}
	request, err := http.NewRequestWithContext(o.ctx, method, target.String(), nil)
	if err != nil {
		return err
	}
	response, err := o.do(request)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("request to the server on %s timed out; check that a majority of servers is running."+
			" The change may still be applied; see coxswain members list", o.dir)
	} else if err != nil {
		return err
	}
	defer response.Body.Close()
	return json.NewDecoder(response.Body).Decode(result)
}

// do sends a request. Any status other than 200 is an error.
func (o *operator) do(request *http.Request) (*http.Response, error) {
	response, err := o.http.Do(request)
	if err != nil {
		return nil, o.unreachable(err)
	}
	if response.StatusCode == http.StatusOK {
		return response, nil
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusNotFound {
		return nil, fmt.Errorf("the server on %s is too old to support this request; restart it with this release", o.dir)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, healthAnswerMax))
	if err != nil {
		return nil, err
	}
	var failure admin.Failure
	switch {
	case json.Unmarshal(body, &failure) == nil && failure.Error != "":
		return nil, errors.New(failure.Error)
	case response.StatusCode == http.StatusServiceUnavailable: // the server is starting
		return nil, errors.New(strings.TrimSpace(string(body)))
	}
	return nil, fmt.Errorf("the server on %s returned %s", o.dir, response.Status)
}

// unreachable translates a dial error into an actionable message.
func (o *operator) unreachable(err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED):
		return noServerError{o.dir}
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%s: only the user who runs the server may use it: %w", o.socket, syscall.EACCES)
	}
	return err
}
