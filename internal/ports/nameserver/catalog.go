package nameserver

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/internal/service/inprocess"
	"github.com/coxswain-io/coxswain/recipes"
)

// textBytesMax limits the total size of an instance's TXT record, and stringBytesMax each string in
// it.
const (
	textBytesMax   = 1024
	stringBytesMax = 255
)

// nameBytesMax is the length of the longest DNS name, with its final dot.
const nameBytesMax = 254

// A catalog indexes services by DNS label. It builds a service's records on the first query after
// each change.
type catalog struct {
	domain  string // fully qualified, with a trailing dot
	udpSize int    // see Config.UDPSize

	namespaces atomic.Pointer[map[string]*catalog]    // by namespace; set only in the top-level catalog
	moves      atomic.Pointer[inprocess.MoveReporter] // see [catalog.moved]; set only in the top-level catalog

	mu       sync.RWMutex
	cache    *recipes.Cache         // mirrors layout.ServicesRoot; nil until the first load
	names    map[string][]string    // service names by label; nil if it must be rebuilt
	services map[string]*registered // keyed by label; built on demand

	source Source
	root   string // of the namespace
}

// registered is everything that is registered under one label.
type registered struct {
	all       []recipes.ServiceInstance
	published []bool    // parallel to all; nil until it is known
	rules     [2]uint64 // the [Source.PublishingRules] under which published was read
	service   *service  // the published instances; nil if there are none
}

// publish updates r.service, if published is known and has changed.
func (r *registered) publish(published []bool, rules [2]uint64, domain string) {
	if published == nil {
		return
	}
	r.rules = rules
	if slices.Equal(published, r.published) {
		return
	}
	var shown []recipes.ServiceInstance
	for i := range r.all {
		if published[i] {
			shown = append(shown, r.all[i])
		}
	}
	r.published, r.service = published, nil
	if len(shown) > 0 {
		r.service = newService(shown, domain)
	}
}

// service is what is published under one label: one service, or several whose names differ in case.
type service struct {
	group                   // all instances
	below map[string]*group // keyed by the label of an instance ID or tag
}

// A group is the set of healthy instances under one DNS name. A name whose instances are all
// unhealthy has an empty group.
type group struct {
	instances []*instance
	endpoints []*instance  // one per SRV target and port, sorted
	ipv4      []netip.Addr // deduplicated instance addresses
	ipv6      []netip.Addr
	hosts     []string // deduplicated host names of the instances without an IP address
}

// instance is a healthy instance.
type instance struct {
	target string     // target name in SRV records
	ip     netip.Addr // invalid if the address is a host name
	port   uint16
	weight uint16
	text   []string
}

// mirror keeps the catalog up to date with the services under root until ctx is done or it fails.
func (c *catalog) mirror(ctx context.Context, cl *client.Client, source Source, root string) error {
	view, err := cl.Chroot(root)
	if err != nil {
		return err
	}
	cache, err := recipes.NewCache(ctx, view, layout.ServicesRoot, recipes.SkipUnreadable())
	if err != nil {
		return err
	}
	defer cache.Close()
	changes := cache.Changes()
	defer changes.Close()
	c.follow(cache, source, root)
	for change := range client.Until(ctx, changes.C()) {
		c.apply(&change)
	}
	return cmp.Or(ctx.Err(), changes.Err())
}

// follow switches the catalog to a new cache and discards the derived records.
func (c *catalog) follow(cache *recipes.Cache, source Source, root string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cache, c.source, c.root, c.names, c.services = cache, source, root, nil, map[string]*registered{}
}

// apply invalidates the records affected by change. The cache's view already includes the change.
func (c *catalog) apply(change *recipes.Change) {
	changed := cmp.Or(change.New.Path, change.Old.Path)
	name, instance, _ := strings.Cut(strings.TrimPrefix(changed, layout.ServicesRoot+"/"), "/")
	c.mu.Lock()
	defer c.mu.Unlock()
	if change.Type == recipes.Reset || instance == "" {
		c.names = nil
		clear(c.services)
		return
	}
	for _, label := range labelsOf(name) {
		delete(c.services, label)
	}
}

// loaded reports whether the services are known.
func (c *catalog) loaded() bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.cache != nil
}

// find returns the service with the given label, or nil. known is false if the service is
// registered, but the server cannot yet tell whether it is published.
func (c *catalog) find(label string) (_ *service, known bool) {
	if found, cached := c.lookUp(label); cached {
		return found, true
	}
	r, source, paths := c.register(label)
	if r == nil {
		return nil, true
	}
	// Published waits for a write in progress, so it must not hold up the queries for other services.
	rules := source.PublishingRules()
	published := source.Published(paths)
	c.mu.Lock()
	defer c.mu.Unlock()
	r.publish(published, rules, c.domain)
	return r.service, r.published != nil
}

// register returns what is registered under label, or nil, and the paths of its instances in source.
func (c *catalog) register(label string) (_ *registered, source Source, paths []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.services[label]
	if r == nil {
		r = &registered{all: c.instances(label)}
		if len(r.all) == 0 {
			return nil, nil, nil
		}
		c.services[label] = r
	}
	for i := range r.all {
		paths = append(paths, path.Join(c.root, layout.ServicesRoot, r.all[i].Name, r.all[i].ID))
	}
	return r, c.source, paths
}

// lookUp is like find, but reports cached = false instead of building anything.
func (c *catalog) lookUp(label string) (_ *service, cached bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if r := c.services[label]; r != nil && r.published != nil && r.rules == c.source.PublishingRules() {
		return r.service, true
	}
	return nil, c.names != nil && c.names[label] == nil
}

// instances returns what is registered under label. The caller holds c.mu exclusively.
func (c *catalog) instances(label string) []recipes.ServiceInstance {
	view, _ := c.cache.View()
	if c.names == nil {
		c.names = map[string][]string{}
		for node := range view.Children(layout.ServicesRoot) {
			name := node.Path[len(layout.ServicesRoot)+1:]
			for _, label := range labelsOf(name) {
				c.names[label] = append(c.names[label], name)
			}
		}
	}
	var all []recipes.ServiceInstance
	for _, name := range c.names[label] {
		all = append(all, recipes.InstancesIn(view, layout.ServicesRoot+"/"+name)...)
	}
	return all
}

func newService(all []recipes.ServiceInstance, domain string) *service {
	s := &service{below: map[string]*group{}}
	tags := make([][]string, len(all)) // the distinct labels of each instance's tags
	isTag := map[string]bool{}
	for i := range all {
		for _, tag := range all[i].Tags {
			tags[i] = append(tags[i], labelsOf(tag)...)
		}
		slices.Sort(tags[i])
		tags[i] = slices.Compact(tags[i])
		for _, label := range tags[i] {
			isTag[label] = true
		}
	}
	for i := range all {
		// A tag such as "primary" moves between instances, so it takes precedence over an equal ID.
		// That instance gets another label, because its SRV record needs a target of its own.
		own := slices.DeleteFunc(labelsOf(all[i].ID), func(label string) bool { return isTag[label] })
		if len(own) == 0 {
			own = []string{Label("id." + all[i].ID)}
		}
		var healthy *instance
		if all[i].Health == recipes.HealthPassing {
			healthy = newInstance(&all[i], own[0], domain)
		}
		s.add(healthy)
		for _, label := range slices.Concat(own, tags[i]) {
			s.groupBelow(label).add(healthy)
		}
	}
	s.unique()
	for _, g := range s.below {
		g.unique()
	}
	return s
}

func (s *service) groupBelow(label string) *group {
	g := s.below[label]
	if g == nil {
		g = new(group)
		s.below[label] = g
	}
	return g
}

// add adds i to g. It ignores nil, which stands for an unhealthy instance.
func (g *group) add(i *instance) {
	if i == nil {
		return
	}
	g.instances = append(g.instances, i)
	switch {
	case !i.ip.IsValid():
		g.hosts = append(g.hosts, i.target)
	case i.ip.Is4():
		g.ipv4 = append(g.ipv4, i.ip)
	default:
		g.ipv6 = append(g.ipv6, i.ip)
	}
}

// unique builds g.endpoints, and sorts and deduplicates g's addresses.
func (g *group) unique() {
	g.endpoints = slices.DeleteFunc(slices.Clone(g.instances), func(i *instance) bool { return i.port == 0 })
	order := func(a, b *instance) int { return cmp.Or(cmp.Compare(a.target, b.target), cmp.Compare(a.port, b.port)) }
	slices.SortStableFunc(g.endpoints, order)
	g.endpoints = slices.CompactFunc(g.endpoints, func(a, b *instance) bool { return order(a, b) == 0 })
	slices.SortFunc(g.ipv4, netip.Addr.Compare)
	slices.SortFunc(g.ipv6, netip.Addr.Compare)
	slices.Sort(g.hosts)
	g.ipv4, g.ipv6, g.hosts = slices.Compact(g.ipv4), slices.Compact(g.ipv6), slices.Compact(g.hosts)
}

// newInstance converts a registered instance to the data for its DNS records. It returns nil if the
// address is neither a usable IP address nor a valid host name.
func newInstance(s *recipes.ServiceInstance, label, domain string) *instance {
	host, port, err := net.SplitHostPort(s.Address)
	if err != nil {
		host = s.Address
	}
	if strings.Contains(port, "/") { // a URL, such as unix:///run/web.sock
		return nil
	}
	i := &instance{weight: 1, text: textOf(s)}
	if n, err := strconv.ParseUint(port, 10, 16); err == nil {
		i.port = uint16(n)
	}
	if n, err := strconv.ParseUint(s.Metadata["weight"], 10, 16); err == nil {
		i.weight = uint16(n)
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		i.ip, i.target = ip.Unmap(), label+"."+Label(s.Name)+".service."+domain
		// The name can be too long only in a namespace, whose domain is longer.
		if len(i.target) > nameBytesMax {
			i.target, i.port = "", 0 // keep the address records, but omit the SRV record
		}
		if ip.Zone() != "" || i.ip.IsUnspecified() {
			return nil // such an address is meaningful only on one machine
		}
		return i
	}
	var ok bool
	i.target, ok = hostName(host)
	if !ok {
		return nil
	}
	return i
}

// textOf returns the strings of an instance's TXT record: its ID, tags and metadata as key=value.
// It omits strings that do not fit.
func textOf(s *recipes.ServiceInstance) (texts []string) {
	left := textBytesMax
	add := func(key, value string) {
		text := key + "=" + value
		if len(text) <= min(stringBytesMax, left) {
			left -= len(text)
			// Package dns expects escaped backslashes.
			texts = append(texts, strings.ReplaceAll(text, `\`, `\\`))
		}
	}
	add("id", s.ID)
	if len(s.Tags) > 0 {
		add("tags", strings.Join(s.Tags, ","))
	}
	for _, key := range slices.Sorted(maps.Keys(s.Metadata)) {
		add(key, s.Metadata[key])
	}
	return texts
}
