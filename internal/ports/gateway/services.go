package gateway

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

// HTTP services use the registry in package recipes, so "cox service" and DNS find them too.

var serviceRoutes = []route{
	{
		method: "GET", path: "/v1/services", summary: "list the services that have instances",
		params: []param{{"instances", "include each service's instances", openapi.Boolean}},
		id:     "listServices", answer: getServices, stale: true,
		returns: []response{{http.StatusOK, mediaJSON, servicesJSON{}}},
	},
	{
		method: "GET", path: "/v1/services/{name}", summary: "list a service's instances, healthy first; Accept: text/plain returns only addresses",
		params: []param{passingParam, tagParam, followParam},
		id:     "getService", answer: getService, stale: true,
		returns: []response{{http.StatusOK, mediaJSON, serviceJSON{}}, {http.StatusOK, mediaText, ""}, {http.StatusOK, mediaEvents, serviceJSON{}}},
	},
	{
		method: "PUT", path: instancePath, summary: "register or update an instance for the lifetime of the session, or persistently", body: `{"address":"10.0.0.7:80","tags":["eu"],"metadata":{"weight":"10"},"check":{"http":"http://10.0.0.7:80/health","interval":"10s","timeout":"2s"}}; instead of http: "tcp":"10.0.0.7:80", or "ttl":"30s" for an instance that reports its health`,
		params: []param{{"replace", "take over an instance registered by another session, for example after a restart", openapi.Boolean}, persistentParam},
		id:     "registerInstance", answer: putInstance, guards: writeGuards, accepts: registrationJSON{},
		returns: []response{{http.StatusOK, mediaJSON, registeredJSON{}}, {http.StatusCreated, mediaJSON, registeredJSON{}}},
	},
	{
		method: "DELETE", path: instancePath, summary: "deregister an instance", params: []param{persistentParam},
		id: "deregisterInstance", answer: deleteInstance, guards: writeGuards,
		returns: []response{noContent},
	},
	{
		method: "PUT", path: instancePath + "/health", summary: "report the health of an instance; an empty body means passing",
		body: `{"health":"critical","note":"no database"}`, params: []param{persistentParam},
		id: "reportHealth", answer: putHealth, guards: writeGuards, accepts: reportJSON{}, optional: true,
		returns: []response{{http.StatusOK, mediaJSON, registeredJSON{}}},
	},
}

var (
	persistentParam = param{"persistent", "the instance has no session and stays until it is deregistered; otherwise a session is required", openapi.Boolean}
	passingParam    = param{"passing", "return only healthy instances", openapi.Boolean}
	tagParam        = param{"tag", "return only instances with this tag", openapi.String}
)

const instancePath = "/v1/services/{name}/{id}"

// instanceJSON is an instance of a service.
type instanceJSON struct {
	ID       string            `json:"id"`                 // the instance's ID
	Address  string            `json:"address"`            // its address
	Tags     []string          `json:"tags,omitempty"`     // its tags
	Metadata map[string]string `json:"metadata,omitempty"` // its metadata
	Health   recipes.Health    `json:"health"`             // its health
	Note     string            `json:"note,omitempty"`     // why it is critical
	// SinceMS is the time of the registration or of the last health change.
	SinceMS int64  `json:"since_ms"`
	Session string `json:"session,omitempty"` // ID of the owning session
}

// serviceJSON is a service and, if requested, its instances.
type serviceJSON struct {
	Name       string         `json:"name"`                 // the service's name
	Instances  []instanceJSON `json:"instances,omitzero"`   // its instances, if requested
	Unreadable bool           `json:"unreadable,omitempty"` // the caller may not read all instances
}

func (s *serviceJSON) add(i *recipes.ServiceInstance) {
	instance := instanceJSON{ID: i.ID, Address: i.Address, Tags: i.Tags, Metadata: i.Metadata, Health: i.Health, Note: i.Note, SinceMS: i.Since.UnixMilli()}
	if i.Session != 0 {
		instance.Session = i.Session.String()
	}
	s.Instances = append(s.Instances, instance)
}

func getServices(r *request) error {
	withInstances, err := r.flag("instances")
	if err != nil {
		return err
	}
	list := r.serviceNames
	if withInstances {
		if err := r.expectSubtree(layout.ServicesRoot); err != nil {
			return err
		}
		list = r.allInstances
	}
	services, err := list()
	if err != nil {
		return err
	}
	return r.reply(http.StatusOK, servicesJSON{services})
}

type servicesJSON struct {
	Services []serviceJSON `json:"services"` // the services
}

func (r *request) serviceNames() ([]serviceJSON, error) {
	names, err := registry(r.client).Services(r.ctx)
	services := make([]serviceJSON, len(names))
	for i, name := range names {
		services[i].Name = name
	}
	return services, err
}

func (r *request) allInstances() ([]serviceJSON, error) {
	instances, err := registry(r.client).LookupAll(r.ctx)
	if errors.Is(err, client.ErrNoAuth) {
		return r.readableInstances()
	}
	services := []serviceJSON{}
	for i := range instances {
		if n := len(services); n == 0 || services[n-1].Name != instances[i].Name {
			services = append(services, serviceJSON{Name: instances[i].Name})
		}
		services[len(services)-1].add(&instances[i])
	}
	return services, err
}

// readableInstances reads each service separately, and marks those that the caller may not read.
func (r *request) readableInstances() ([]serviceJSON, error) {
	services, err := r.serviceNames()
	for i := range services {
		s := &services[i]
		instances, err := registry(r.client).Lookup(r.ctx, s.Name)
		s.Unreadable = errors.Is(err, client.ErrNoAuth)
		if err != nil && !s.Unreadable {
			return nil, err
		}
		s.Instances = []instanceJSON{}
		for j := range instances {
			s.add(&instances[j])
		}
	}
	return services, err
}

func getService(r *request) error {
	filter, err := r.instanceFilter()
	if err != nil {
		return err
	}
	follow, err := r.flag(followParam.name)
	if err != nil {
		return err
	}
	name := r.PathValue("name")
	if follow {
		path := layout.ServicesRoot + "/" + name
		return r.followNode(path, func() error { return r.followService(name, path, filter) })
	}
	instances, err := r.lookup(name)
	if err != nil {
		return err
	}
	service := filter.apply(name, instances)
	if !r.prefers(mediaText, mediaJSON) {
		return r.reply(http.StatusOK, service)
	}
	var addresses strings.Builder
	for _, instance := range service.Instances {
		fmt.Fprintln(&addresses, instance.Address)
	}
	return r.replyText(http.StatusOK, addresses.String())
}

func (r *request) lookup(service string) ([]recipes.ServiceInstance, error) {
	if err := r.expectSubtree(layout.ServicesRoot + "/" + service); err != nil {
		return nil, err
	}
	return registry(r.client).Lookup(r.ctx, service)
}

// instanceFilter selects instances by health and tag.
type instanceFilter struct {
	passing, tagged bool
	tag             string
}

func (r *request) instanceFilter() (instanceFilter, error) {
	passing, err := r.flag(passingParam.name)
	return instanceFilter{passing, r.query.Has(tagParam.name), r.query.Get(tagParam.name)}, err
}

func (f instanceFilter) matches(i *recipes.ServiceInstance) bool {
	return (!f.passing || i.Health == recipes.HealthPassing) && (!f.tagged || slices.Contains(i.Tags, f.tag))
}

func (f instanceFilter) apply(name string, instances []recipes.ServiceInstance) serviceJSON {
	service := serviceJSON{Name: name, Instances: []instanceJSON{}}
	for i := range instances {
		if f.matches(&instances[i]) {
			service.add(&instances[i])
		}
	}
	return service
}

func (r *request) followService(name, path string, filter instanceFilter) error {
	return r.followLatest(path, "service", filter, func(reader *client.Client, _ client.Stat) (*snapshots, error) {
		discovery, err := registry(reader).Watch(r.ctx, name)
		if err != nil {
			return nil, err
		}
		return serviceSnapshots(discovery, name), nil
	})
}

func serviceSnapshots(discovery *recipes.Discovery, name string) *snapshots {
	return &snapshots{
		watched: discovery,
		load: func() snapshot {
			instances, changed := discovery.Instances()
			value := func(f instanceFilter) any { return f.apply(name, instances) }
			return snapshot{value: value, bytes: cacheBytes(instances), err: discovery.Err(), changed: changed}
		},
		current: func(r *request, _ client.Stat, zxid client.Zxid) bool { return discovery.Wait(r.ctx, zxid) == nil },
	}
}

// cacheBytes estimates the memory of a [recipes.Discovery], which holds each instance both as a node
// and decoded.
func cacheBytes(instances []recipes.ServiceInstance) (n int) {
	const stringBytes = 16
	for i := range instances {
		n += entryBytes + len(instances[i].Note)
		for _, tag := range instances[i].Tags {
			n += stringBytes + len(tag)
		}
		for key, value := range instances[i].Metadata {
			n += 2*stringBytes + len(key) + len(value)
		}
	}
	return 2 * n
}
