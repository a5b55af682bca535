package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/v3/concurrency"
	"golang.org/x/sync/errgroup"

	"github.com/coxswain-io/coxswain/client"
)

// calls are the operations of a client that runs in this process.
type calls struct {
	create, put func(ctx context.Context, key string, value []byte) error // create defaults to put
	get         func(ctx context.Context, key string) ([]byte, error)
	lock        func(ctx context.Context, key string) error // acquires and releases
}

func (c calls) call(ctx context.Context, operation, key string, value []byte) error {
	switch operation {
	case "put":
		return c.put(ctx, key, value)
	case "lock":
		return c.lock(ctx, key+"-lock")
	}
	got, err := c.get(ctx, key)
	if err == nil && len(got) != len(value) {
		err = fmt.Errorf("read %d bytes from %s, want %d", len(got), key, len(value))
	}
	return err
}

// driver returns a driver in which each caller has its own key.
func (c calls) driver(close func()) *driver {
	if c.create == nil {
		c.create = c.put
	}
	prefix, created := rand.Text(), map[string]bool{}
	run := func(ctx context.Context, l gridLoad, duration time.Duration) (float64, error) {
		random := make([]byte, l.size/2)
		rand.Read(random)
		value := hex.AppendEncode(nil, random)
		keys := make([]string, l.callers)
		for i := range keys {
			keys[i] = fmt.Sprintf("/%s-%d-%d", prefix, l.size, i)
			if !created[keys[i]] {
				if err := c.create(ctx, keys[i], value); err != nil {
					return 0, err
				}
				created[keys[i]] = true
			}
		}
		var count atomic.Int64
		callers, ctx := errgroup.WithContext(ctx)
		began := time.Now()
		for _, key := range keys {
			callers.Go(func() error {
				for {
					err := c.call(ctx, l.operation, key, value)
					count.Add(1)
					if err != nil || time.Since(began) >= duration {
						return err
					}
				}
			})
		}
		err := callers.Wait()
		return float64(count.Load()) / time.Since(began).Seconds(), err
	}
	return &driver{run: run, close: close}
}

func errorOf[T any](_ T, err error) error { return err }

func (h *host) nativeDriver(ctx context.Context) (*driver, error) {
	dialing, cancel := context.WithTimeout(ctx, dialMax)
	defer cancel()
	c, err := client.Dial(dialing, client.Config{Servers: []string{h.addr}, CAFile: h.login.ca, TokenFile: h.login.secretFile})
	if err != nil {
		return nil, err
	}
	return calls{
		create: func(ctx context.Context, key string, value []byte) error {
			_, _, err := c.Create(ctx, key, value)
			return err
		},
		put: func(ctx context.Context, key string, value []byte) error { return errorOf(c.Set(ctx, key, value)) },
	}.driver(func() { c.Detach() }), nil
}

func (h *host) etcdDriver(ctx context.Context, addr string) (*driver, error) {
	c, err := h.login.dialEtcd(addr)
	if err != nil {
		return nil, err
	}
	dialing, cancel := context.WithTimeout(ctx, dialMax)
	defer cancel()
	defer context.AfterFunc(dialing, func() { c.Close() })()
	session, err := concurrency.NewSession(c)
	if err != nil {
		c.Close()
		return nil, err
	}
	return calls{
		put: func(ctx context.Context, key string, value []byte) error {
			return errorOf(c.Put(ctx, key, string(value)))
		},
		get: func(ctx context.Context, key string) ([]byte, error) {
			found, err := c.Get(ctx, key)
			if err != nil || len(found.Kvs) == 0 {
				return nil, err
			}
			return found.Kvs[0].Value, nil
		},
		lock: func(ctx context.Context, key string) error {
			mutex := concurrency.NewMutex(session, key)
			if err := mutex.Lock(ctx); err != nil {
				return err
			}
			return mutex.Unlock(ctx)
		},
	}.driver(func() { c.Close() }), nil
}

// A webClient keeps an HTTP/1.1 connection open for each caller.
type webClient struct {
	http.Client
	url, authorization string
}

func (h *host) webClient(addr string) *webClient {
	transport := &http.Transport{MaxIdleConnsPerHost: 64, TLSClientConfig: h.login.tls}
	return &webClient{Client: http.Client{Transport: transport}, url: h.login.url(addr)}
}

func (c *webClient) send(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, c.url+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if c.authorization != "" {
		request.Header.Set("Authorization", c.authorization)
	}
	response, err := c.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s: %s", method, path, response.Status, body)
	}
	return body, err
}

func (c *webClient) postJSON(ctx context.Context, path string, request, response any) error {
	body, err := json.Marshal(request)
	if err == nil {
		body, err = c.send(ctx, http.MethodPost, path, body)
	}
	if err != nil {
		return err
	}
	return json.Unmarshal(body, response)
}

func (h *host) httpDriver() *driver {
	c := h.webClient(h.httpAddr)
	if h.login.secret != "" {
		c.authorization = "Bearer " + h.login.secret
	}
	return calls{
		put: func(ctx context.Context, key string, value []byte) error {
			return errorOf(c.send(ctx, http.MethodPut, "/v1/nodes"+key, value))
		},
		get: func(ctx context.Context, key string) ([]byte, error) {
			return c.send(ctx, http.MethodGet, "/v1/nodes"+key, nil)
		},
	}.driver(c.CloseIdleConnections)
}

func (h *host) etcdJSONDriver(ctx context.Context) (*driver, error) {
	c := h.webClient(h.addr)
	if h.login.secret != "" {
		var granted struct{ Token string }
		if err := c.postJSON(ctx, "/v3/auth/authenticate", map[string]string{"name": h.login.user, "password": h.login.secret}, &granted); err != nil {
			return nil, err
		}
		c.authorization = granted.Token
	}
	return calls{
		put: func(ctx context.Context, key string, value []byte) error {
			return c.postJSON(ctx, "/v3/kv/put", map[string][]byte{"key": []byte(key), "value": value}, &struct{}{})
		},
		get: func(ctx context.Context, key string) ([]byte, error) {
			var found struct{ Kvs []struct{ Value []byte } }
			err := c.postJSON(ctx, "/v3/kv/range", map[string][]byte{"key": []byte(key)}, &found)
			if err != nil || len(found.Kvs) == 0 {
				return nil, err
			}
			return found.Kvs[0].Value, nil
		},
	}.driver(c.CloseIdleConnections), nil
}

func (h *host) coxDriver() *driver {
	cox := []string{h.program("cox"), "-s", h.addr}
	if h.login.tls != nil {
		cox = append(cox, "--ca", h.login.ca, "--token-file", h.login.secretFile)
	}
	return commandDriver(cox, "create", "set", "get")
}

func (h *host) etcdctlDriver() *driver {
	etcdctl := []string{"etcdctl", "--endpoints", h.login.url(h.addr), "--command-timeout", "30s", "--dial-timeout", "30s"}
	if h.login.tls != nil {
		etcdctl = append(etcdctl, "--cacert", h.login.ca, "--user", h.login.user+":"+h.login.secret)
	}
	return commandDriver(etcdctl, "put", "put", "get", "--print-value-only")
}

// commandDriver runs program once per call, with the given subcommands.
func commandDriver(program []string, create, put string, get ...string) *driver {
	write := func(subcommand string) func(context.Context, string, []byte) error {
		return func(ctx context.Context, key string, value []byte) error {
			return errorOf(output(ctx, slices.Concat(program, []string{subcommand, key, string(value)})...))
		}
	}
	return calls{
		create: write(create),
		put:    write(put),
		get: func(ctx context.Context, key string) ([]byte, error) {
			out, err := output(ctx, slices.Concat(program, get, []string{key})...)
			return bytes.TrimSpace(out), err
		},
	}.driver(func() {})
}
