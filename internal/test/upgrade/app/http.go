package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// httpSession uses the HTTP API as a script would, without retries.
type httpSession struct {
	*config
	client http.Client
	token  string // of the session; empty without a lock
}

func dialHTTP(_ context.Context, cfg *config) (session, error) {
	transport := &http.Transport{TLSClientConfig: cfg.tls.Clone(), ForceAttemptHTTP2: true}
	return &httpSession{config: cfg, client: http.Client{Transport: transport}}, nil
}

// send returns the body of a successful response.
func (s *httpSession) send(ctx context.Context, method, target string, header http.Header) (io.ReadCloser, error) {
	scheme := "http://"
	if s.tls != nil {
		scheme = "https://"
	}
	request, err := http.NewRequestWithContext(ctx, method, scheme+s.Servers[0]+target, nil)
	if err != nil {
		return nil, err
	}
	if header != nil {
		request.Header = header.Clone()
	}
	if s.User != "" {
		request.SetBasicAuth(s.User, s.Password)
	}
	response, err := s.client.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode >= http.StatusMultipleChoices {
		defer response.Body.Close()
		problem, _ := io.ReadAll(response.Body) // the status suffices
		return nil, fmt.Errorf("%s: %s", response.Status, problem)
	}
	return response.Body, nil
}

// grant holds the fields that the responses to opening a session and to locking contain.
type grant struct{ Session, Hold string }

func (s *httpSession) call(ctx context.Context, method, target string, header http.Header) (g grant, err error) {
	body, err := s.send(ctx, method, target, header)
	if err != nil {
		return g, err
	}
	defer body.Close()
	content, err := io.ReadAll(body)
	if err == nil && method == http.MethodPost {
		err = json.Unmarshal(content, &g)
	}
	return g, err
}

func (s *httpSession) read(ctx context.Context, path string) error {
	_, err := s.call(ctx, http.MethodGet, "/v1/nodes"+path, nil)
	return err
}

func (s *httpSession) write(ctx context.Context, path string) error {
	_, err := s.call(ctx, http.MethodPut, "/v1/nodes"+path, nil)
	return err
}

func (s *httpSession) watch(ctx context.Context, path string, handle func(event)) (func(), error) {
	watching, stop := context.WithCancel(context.Background())
	defer context.AfterFunc(ctx, stop)()
	body, err := s.send(watching, http.MethodGet, "/v1/watch"+path+"?recursive=true", nil)
	if err != nil {
		return stop, err
	}
	go func() {
		defer body.Close()
		lines := bufio.NewScanner(body)
		for lines.Scan() {
			if lines.Text() == "event: gap" {
				handle(event{err: errGap})
			} else if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				var e struct{ Type, Path string }
				err := json.Unmarshal([]byte(data), &e)
				handle(event{path: e.Path, deleted: e.Type == "Deleted", err: err})
			}
		}
		handle(event{err: fmt.Errorf("closed: %v", lines.Err())})
	}()
	return stop, nil
}

func (s *httpSession) header() http.Header { return http.Header{"Coxswain-Session": {s.token}} }

func (s *httpSession) lock(ctx context.Context, name string) (func(context.Context) error, error) {
	opened, err := s.call(ctx, http.MethodPost, "/v1/sessions?renew=requests&ttl="+s.sessionTimeout().String(), nil)
	if err != nil {
		return nil, err
	}
	s.token = opened.Session
	go func() {
		for range time.Tick(s.sessionTimeout() / 3) {
			_, _ = s.call(context.Background(), http.MethodPut, "/v1/session", s.header()) // the check finds an expiry
		}
	}()
	acquired, err := s.call(ctx, http.MethodPost, "/v1/locks/"+name, s.header())
	return func(ctx context.Context) error {
		_, err := s.call(ctx, http.MethodPut, "/v1/nodes/"+name, http.Header{"Coxswain-Hold": {acquired.Hold}})
		return err
	}, err
}

func (s *httpSession) close(ctx context.Context) (err error) {
	if s.token != "" {
		_, err = s.call(ctx, http.MethodDelete, "/v1/session", s.header())
	}
	return err
}
