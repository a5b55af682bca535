//go:build engines

package engines

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"testing"
)

// object holds the fields that the tests use of a ConfigMap, a Secret, a list or a status.
type object struct {
	Metadata metadata          `json:"metadata,omitzero"`
	Data     map[string]string `json:"data,omitempty"`
	Items    []object          `json:"items,omitempty"`
	Message  string            `json:"message,omitempty"`
}

type metadata struct {
	Name     string `json:"name,omitempty"`
	Revision int64  `json:"resourceVersion,omitempty,string"`
	Continue string `json:"continue,omitempty"`
}

// apiClient calls the Kubernetes API. Unlike client-go, it never hides an error by retrying.
type apiClient struct {
	http          http.Client
	server, token string
}

func newAPIClient(t *testing.T) *apiClient {
	const config = "kubectl config view --raw -o jsonpath="
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(sh(t, config+"{..certificate-authority-data} | base64 -d")))
	return &apiClient{
		http:   http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true, DisableCompression: true}},
		server: sh(t, config+"{..server}"),
		token:  sh(t, config+"{..token}"),
	}
}

// open sends a request with an optional body, and returns the body of a successful response.
func (c *apiClient) open(ctx context.Context, method, path string, in *object) (io.ReadCloser, error) {
	var body bytes.Buffer
	if in != nil {
		if err := json.NewEncoder(&body).Encode(in); err != nil {
			return nil, err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, c.server+path, &body)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+c.token)
	request.Header.Set("Content-Type", "application/json")
	response, err := c.http.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode >= http.StatusMultipleChoices {
		defer response.Body.Close()
		var status object
		_ = json.NewDecoder(response.Body).Decode(&status) // the message is optional
		return nil, fmt.Errorf("%s: %s", response.Status, status.Message)
	}
	return response.Body, nil
}

// do is like open, but decodes the response.
func (c *apiClient) do(ctx context.Context, method, path string, in *object) (out object, err error) {
	body, err := c.open(ctx, method, path, in)
	if err != nil {
		return out, err
	}
	defer body.Close()
	err = json.NewDecoder(body).Decode(&out)
	return out, err
}

// list reads a collection in pages of kubectl's size. It returns the revision of each object by
// name, and that of the list.
func (c *apiClient) list(ctx context.Context, path string) (map[string]int64, int64, error) {
	found, next := map[string]int64{}, ""
	for {
		page, err := c.do(ctx, http.MethodGet, path+"?limit=500&continue="+url.QueryEscape(next), nil)
		if err != nil {
			return nil, 0, err
		}
		for _, item := range page.Items {
			found[item.Metadata.Name] = item.Metadata.Revision
		}
		next = page.Metadata.Continue
		if next == "" {
			return found, page.Metadata.Revision, nil
		}
	}
}
