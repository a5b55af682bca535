package recipes

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// A Registry publishes service addresses and health for discovery. Each [Instance] is an ephemeral
// node:
//
//	/services            container
//	/services/web        container, deleted after the last instance
//	/services/web/web-1  {"address":"10.0.0.7:80","tags":["eu"],"health":"passing"}
//	/services/web/web-2  {…,"health":"critical","note":"…"}
//
// It provides these guarantees:
//
//   - If a process crashes or freezes, its instances are removed with its session. If the process
//     stays alive but stops calling [Instance.Pass], the instance becomes critical after its TTL
//     ([WithTTL]).
//   - Heartbeats ([Instance.Pass]) are tracked locally; only health changes are written.
//   - If the session is renewed ([client.Config].Renew), an instance is restored with its current
//     health.
//   - A [Discovery] misses no change and serves lookups from memory.
//
// A passing instance may be unreachable or may have crashed within the last session timeout, so
// callers should fail over when it does not respond.
//
// Registering, updating, closing and each health change cost one write. Watching a service takes
// one watch and memory for its instances.
//
// Any node in this format counts as an instance, including persistent nodes created by other
// programs. Other nodes are ignored. Use one Registry per client, since it tracks only the IDs it
// registered. A Registry is safe for concurrent use.
//
// By comparison, Consul's TTL checks send a request per heartbeat, Curator's ServiceDiscovery and
// ServiceProvider do not track health, and etcd's naming package uses a lease per address.
// [DeregisterAfter] corresponds to Consul's DeregisterCriticalServiceAfter.
type Registry struct {
	c    *client.Client
	path string

	mu  sync.Mutex
	own map[string]*client.Registration // by path; nil while registration is in progress
}

// NewRegistry returns the registry at path, which need not exist. It does not contact the service.
func NewRegistry(c *client.Client, path string) *Registry {
	return &Registry{c: c, path: path, own: map[string]*client.Registration{}}
}

// A Service describes a service instance.
type Service struct {
	Name     string            // service name, such as "web"; must not contain "/"
	ID       string            // unique within the service, without "/"; defaults to Address
	Address  string            // "host:port" that callers dial
	Tags     []string          // "eu", "canary"
	Metadata map[string]string // "weight": "10"
}

// Health is an instance's health status.
type Health string

const (
	HealthPassing  Health = "passing"
	HealthCritical Health = "critical"
)

// A ServiceInstance is the published state of an instance. Its slices and maps are shared and must
// not be modified.
type ServiceInstance struct {
	Service
	Health  Health
	Note    string           // reason for critical health
	Session client.SessionID // owner; 0 for a persistent node
	Zxid    client.Zxid      // registering transaction
	Since   time.Time        // time of registration, or of the last health change or update
}

// Services returns the sorted names of services with at least one instance, healthy or not, and of
// services the client may not read. A nonexistent registry is empty.
func (r *Registry) Services(ctx context.Context) ([]string, error) {
	var names []string
	for child, err := range r.c.ChildrenSeq(ctx, r.path, client.WithStats()) {
		if errors.Is(err, client.ErrNoNode) {
			return nil, nil
		} else if err != nil {
			return nil, failed("services", r.path, err)
		}
		if child.Stat.NumChildren > 0 || isUnreadable(child) {
			names = append(names, child.Name)
		}
	}
	return names, nil
}

// Lookup returns a snapshot of a service's instances, passing first and then by ID. An unknown
// service has none. It returns [client.ErrBadArguments] for an invalid name and [client.ErrNoAuth]
// if an instance is unreadable.
func (r *Registry) Lookup(ctx context.Context, name string) ([]ServiceInstance, error) {
	path, err := r.servicePath("lookup", name)
	if err != nil {
		return nil, err
	}
	var missing error
	entries := func(yield func(client.Entry) bool) {
		for e, err := range readTree(ctx, r.c, path, 1) {
			missing = err
			if err != nil || !yield(e) {
				return
			}
		}
	}
	found := instancesOf(path, entries)
	if missing != nil && !errors.Is(missing, client.ErrNoNode) {
		return nil, failed("lookup", path, missing)
	}
	return found, nil
}

// LookupAll returns a snapshot of all instances, sorted by service name and then as in
// [Registry.Lookup].
func (r *Registry) LookupAll(ctx context.Context) ([]ServiceInstance, error) {
	var found []ServiceInstance
	var service string // path of the service whose nodes are being collected
	var nodes []client.Entry
	flush := func() {
		found = append(found, instancesOf(service, slices.Values(nodes))...)
		nodes = nil
	}
	for e, err := range readTree(ctx, r.c, r.path, 2) {
		if errors.Is(err, client.ErrNoNode) {
			return nil, nil
		} else if err != nil {
			return nil, failed("lookup", r.path, err)
		}
		switch r.path {
		case e.Path:
			continue
		case nodepath.Parent(e.Path):
			flush()
			service = e.Path
		}
		nodes = append(nodes, e)
	}
	flush()
	return found, nil
}

// InstancesIn is like [Registry.Lookup] but reads the service at path from v, so that a single
// [Cache] of the registry can track all services.
//
// Unstable: not for applications; it may change in any release.
func InstancesIn(v View, path string) []ServiceInstance { return instancesOf(path, v.Children(path)) }

// instancesOf returns the instances among the nodes of a service.
func instancesOf(path string, nodes iter.Seq[client.Entry]) []ServiceInstance {
	var found []ServiceInstance
	prefix := nodepath.Join(path, "")
	for e := range nodes {
		id, below := strings.CutPrefix(e.Path, prefix)
		var data layout.Instance
		if !below || id == "" || strings.Contains(id, "/") || json.Unmarshal(e.Data, &data) != nil || data.Address == "" || !layout.SingleLine(data.Address) {
			continue
		}
		i := ServiceInstance{Health: Health(data.Health), Note: data.Note, Session: client.SessionID(e.Stat.Owner), Zxid: e.Stat.Czxid, Since: time.UnixMilli(e.Stat.MtimeMS)}
		i.Service = Service{Name: nodepath.Name(path), ID: id, Address: data.Address, Tags: data.Tags, Metadata: data.Metadata}
		if i.Health != HealthPassing && i.Health != "" {
			i.Health = HealthCritical
		} else {
			i.Health = HealthPassing
		}
		found = append(found, i)
	}
	// The nodes arrive sorted by name, and the stable sort preserves that order.
	slices.SortStableFunc(found, func(a, b ServiceInstance) int {
		switch {
		case a.Health == b.Health:
			return 0
		case a.Health == HealthPassing:
			return -1
		}
		return 1
	})
	return found
}

// servicePath returns the path of a service.
func (r *Registry) servicePath(op, name string) (string, error) {
	if fault := nameProblem(name); fault != "" {
		detail := fmt.Sprintf("the service name %q %s", name, fault)
		return "", &Error{Op: op, Path: r.path, Err: client.ErrBadArguments, Detail: detail}
	}
	return nodepath.Join(r.path, name), nil
}

// withDefaults validates s and returns a copy with defaults applied.
func (s Service) withDefaults(path string) (Service, error) {
	s.ID = cmp.Or(s.ID, s.Address)
	if err := cmp.Or(checkAddress(path, s.Address), checkInstanceID(path, s.ID)); err != nil {
		return s, err
	}
	s.Tags, s.Metadata = slices.Clone(s.Tags), maps.Clone(s.Metadata)
	return s, nil
}

// nameProblem returns the reason name is not a single path element, or "". The service performs all
// other validation.
func nameProblem(name string) string {
	switch {
	case name == "":
		return "is empty"
	case name == ".", name == "..":
		return "is a relative path"
	case strings.Contains(name, "/"):
		return `contains "/"`
	}
	return ""
}
