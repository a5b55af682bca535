package nameserver

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/inprocess"
	"github.com/coxswain-io/coxswain/internal/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

// textBytesMax is how much of an instance's tags and metadata a TXT record has, and stringBytesMax the length of one text in it.
const (
	textBytesMax   = 1024
	stringBytesMax = 255
)

// nameBytesMax is the length of the longest DNS name, with its final dot.
const nameBytesMax = 254

// catalog has the services by label. It computes the records of a service when somebody asks for it, once after each change.
type catalog struct {
	domain  string // with a dot at the end
	udpSize int    // see Config.UDPSize

	namespaces atomic.Pointer[map[string]*catalog]    // only in the top-level catalog
	moves      atomic.Pointer[inprocess.MoveReporter] // likewise

	mu       sync.RWMutex
	cache    *recipes.Cache      // of layout.ServicesRoot; nil until it has been read once
	names    map[string][]string // names of services by label; nil: a service was created or deleted
	services map[string]*service // by label; without those that nobody has asked for since they have changed
}

// service is what is registered under one label: one service, or several whose names differ in case.
type service struct {
	group                   // all instances
	below map[string]*group // by the label of an id or a tag
}

// group is a number of instances that are found by one name. Those that are not healthy only make that the name exists.
type group struct {
	instances []*instance
	endpoints []*instance  // one per SRV target and port, sorted
	ipv4      []netip.Addr // of the instances, each once
	ipv6      []netip.Addr
	hosts     []string // the same for those that have no IP address
}

// instance is a healthy instance.
type instance struct {
	target string     // its name in SRV records
	ip     netip.Addr // invalid if it has a host name
	port   uint16
	weight uint16
	text   []string
}

// mirror keeps the catalog up to date with the services under root until ctx is done or it fails.
func (c *catalog) mirror(ctx context.Context, cl *client.Client, root string) error {
	view, err := cl.Chroot(root)
	if err != nil {
		return err
	}
	cache, err := recipes.NewCache(ctx, view, layout.ServicesRoot)
	if err != nil {
		return err
	}
	defer cache.Close()
	changes := cache.Changes()
	defer changes.Close()
	c.follow(cache)
	for change := range client.Until(ctx, changes.C()) {
		c.apply(&change)
	}
	return cmp.Or(ctx.Err(), changes.Err())
}

// follow makes the catalog one of another copy.
func (c *catalog) follow(cache *recipes.Cache) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cache, c.names, c.services = cache, nil, map[string]*service{}
}

// apply notes a change, which the view of the copy includes.
func (c *catalog) apply(change *recipes.Change) {
	path := cmp.Or(change.New.Path, change.Old.Path)
	name, instance, _ := strings.Cut(strings.TrimPrefix(path, layout.ServicesRoot+"/"), "/")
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

// find returns the service with a label; nil if there is none.
func (c *catalog) find(label string) *service {
	c.mu.RLock()
	found, names := c.services[label], c.names
	c.mu.RUnlock()
	if found != nil || names != nil && names[label] == nil {
		return found
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if found := c.services[label]; found != nil {
		return found
	}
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
	if len(all) == 0 {
		return nil
	}
	found = newService(all, c.domain)
	c.services[label] = found
	return found
}

func newService(all []recipes.ServiceInstance, domain string) *service {
	s := &service{below: map[string]*group{}}
	healthy := make([]*instance, len(all))
	for i := range all {
		if all[i].Health == recipes.HealthPassing {
			healthy[i] = newInstance(&all[i], domain)
		}
		s.add(healthy[i])
		for _, label := range labelsOf(all[i].ID) {
			s.groupBelow(label).add(healthy[i])
		}
	}
	ids := maps.Clone(s.below) // targets of SRV records come before tags of the same name
	newest := map[string]int{} // the last instance with a tag, which may have it twice
	for i := range all {
		for _, tag := range all[i].Tags {
			for _, label := range labelsOf(tag) {
				if ids[label] == nil && newest[label] != i+1 {
					newest[label] = i + 1
					s.groupBelow(label).add(healthy[i])
				}
			}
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

// add adds an instance; nil is one that is not healthy.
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

// unique removes addresses that several instances have.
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

// newInstance returns an instance; nil if its address has neither an IP address nor a host name of DNS.
func newInstance(s *recipes.ServiceInstance, domain string) *instance {
	host, port, err := net.SplitHostPort(s.Address)
	if err != nil {
		host = s.Address
	}
	i := &instance{weight: 1, text: textOf(s)}
	if n, err := strconv.ParseUint(port, 10, 16); err == nil {
		i.port = uint16(n)
	}
	if n, err := strconv.ParseUint(s.Metadata["weight"], 10, 16); err == nil {
		i.weight = uint16(n)
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		i.ip, i.target = ip.Unmap(), Label(s.ID)+"."+Label(s.Name)+".service."+domain
		if len(i.target) > nameBytesMax { // possible only with a namespace
			i.target, i.port = "", 0 // keep the address records, but omit the SRV record
		}
		if ip.Zone() != "" {
			return nil // it means something on one machine only
		}
		return i
	}
	var ok bool
	if i.target, ok = hostName(host); !ok {
		return nil
	}
	return i
}

// textOf returns the texts of an instance's TXT record: id, tags and metadata as key=value. Those that are too long are missing.
func textOf(s *recipes.ServiceInstance) (texts []string) {
	left := textBytesMax
	add := func(key, value string) {
		text := key + "=" + value
		if len(text) <= min(stringBytesMax, left) {
			left -= len(text)
			texts = append(texts, strings.ReplaceAll(text, `\`, `\\`)) // as the library wants it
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
