package kubernetes

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	// requestTimeout exceeds the two seconds that a server may take to poll its peers.
	requestTimeout = 5 * time.Second
	// errorBytesMax limits how much of an error response is reported.
	errorBytesMax = 1 << 10
)

// api is a client for the few Kubernetes requests that this package needs.
type api struct {
	url     string
	account string // directory with the service account's token, CA and namespace
}

type metadata struct {
	UID               string
	Generation        int64
	DeletionTimestamp string
	Labels            map[string]string
	Annotations       map[string]string
}

// statefulSet is the relevant part of a StatefulSet.
type statefulSet struct {
	Metadata metadata
	Spec     struct{ Replicas int }
	Status   struct {
		ObservedGeneration int64
		UpdateRevision     string
	}
}

// podState is the relevant part of a Pod. The zero value is a pod that does not exist.
type podState struct {
	uid, revision               string
	running, ready, terminating bool
}

func (s *Set) statefulSet(ctx context.Context) (set statefulSet, err error) {
	err = s.api.call(ctx, http.MethodGet, "/apis/apps/v1", "statefulsets/"+s.name, nil, &set)
	return set, err
}

// pods returns the servers' pods by ordinal. It gets them by name, because the permission to list
// them would cover every pod in the namespace.
func (s *Set) pods(ctx context.Context) (map[int]podState, error) {
	type condition struct{ Type, Status string }
	type container struct {
		Name    string
		Started bool
	}
	pods := map[int]podState{}
	for n := 1; n <= replicasMax; n++ {
		var p struct {
			Metadata metadata
			Status   struct {
				Conditions        []condition
				ContainerStatuses []container
			}
		}
		if err := s.api.call(ctx, http.MethodGet, "/api/v1", "pods/"+s.podName(n), nil, &p); hasStatus(err, http.StatusNotFound) {
			continue
		} else if err != nil {
			return nil, err
		}
		if p.Metadata.Labels["app.kubernetes.io/name"] == s.name {
			pods[n] = podState{
				uid: p.Metadata.UID, revision: p.Metadata.Labels["controller-revision-hash"],
				running: slices.Contains(p.Status.ContainerStatuses, container{"coxswain", true}), // a sidecar does not count
				ready:   slices.Contains(p.Status.Conditions, condition{"Ready", "True"}), terminating: p.Metadata.DeletionTimestamp != "",
			}
		}
	}
	return pods, nil
}

// replace deletes pod n, unless it has already been recreated with another UID. A ready pod is
// evicted instead, so that the disruption budget keeps the rollout and a node drain from taking
// down servers at the same time. An unready pod is deleted directly, because the budget could block
// its eviction forever.
func (s *Set) replace(ctx context.Context, n int, pod podState) error {
	type object = map[string]any
	name, options := s.podName(n), object{"preconditions": object{"uid": pod.uid}}
	if !pod.ready {
		return s.api.call(ctx, http.MethodDelete, "/api/v1", "pods/"+name, options, new(object))
	}
	eviction := object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": name}, "deleteOptions": options}
	return s.api.call(ctx, http.MethodPost, "/api/v1", "pods/"+name+"/eviction", eviction, new(object))
}

// call sends a request for a resource in the pod's namespace. It rereads the credentials, because
// the kubelet rotates them.
func (a api) call(ctx context.Context, method, group, resource string, body, result any) error {
	token, err1 := os.ReadFile(filepath.Join(a.account, "token"))
	namespace, err2 := os.ReadFile(filepath.Join(a.account, "namespace"))
	ca, err3 := os.ReadFile(filepath.Join(a.account, "ca.crt"))
	if err := errors.Join(err1, err2, err3); err != nil {
		return fmt.Errorf("reading the service account: %w", err)
	}
	roots := x509.NewCertPool()
	// If no certificate can be parsed, the TLS handshake fails and reports it.
	roots.AppendCertsFromPEM(ca)
	var encoded bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&encoded).Encode(body); err != nil {
			return err
		}
	}
	target := a.url + group + "/namespaces/" + strings.TrimSpace(string(namespace)) + "/" + resource
	request, err := http.NewRequestWithContext(ctx, method, target, &encoded)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	request.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	err = exchange(request, &tls.Config{RootCAs: roots}, result)
	if hasStatus(err, http.StatusUnauthorized) && tokenExpired(string(token), time.Now()) {
		return errTokenExpired
	}
	return err
}

// errTokenExpired replaces a 401 response caused by an expired token, so that callers do not take
// it as a sign that the chart was uninstalled. A token can expire because the kubelet does not
// rotate it for a terminating pod (Kubernetes issue 116481).
var errTokenExpired = errors.New("the service account token has expired")

// tokenExpired reports whether token is a JWT that expired before now.
func tokenExpired(token string, now time.Time) bool {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return false
	}
	var claims struct{ Exp int64 }
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	return err == nil && json.Unmarshal(payload, &claims) == nil && claims.Exp > 0 && claims.Exp <= now.Unix()
}

// statusError is an HTTP response other than a success.
type statusError struct {
	code int
	text string
}

func (e *statusError) Error() string { return e.text }

// hasStatus reports whether err is a response with one of the codes.
func hasStatus(err error, codes ...int) bool {
	status, ok := errors.AsType[*statusError](err)
	return ok && slices.Contains(codes, status.code)
}

// exchange sends a request over a new connection and decodes the JSON response.
func exchange(request *http.Request, config *tls.Config, result any) error {
	client := http.Client{Timeout: requestTimeout, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode/100 == 2 {
		return json.NewDecoder(response.Body).Decode(result)
	}
	// A read error is ignored, because the status code is enough to report.
	text, _ := io.ReadAll(io.LimitReader(response.Body, errorBytesMax))
	return &statusError{response.StatusCode, fmt.Sprintf("%s %s: %s: %s", request.Method, request.URL, response.Status, bytes.TrimSpace(text))}
}
