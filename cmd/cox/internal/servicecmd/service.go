package servicecmd

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/holdcmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

const (
	serviceTTLDefault = 30 * time.Second // how long a passed check keeps an instance healthy
	checksPerTTL      = 3
)

func ServiceVerb() *command.Verb {
	return &command.Verb{
		Name:              "service",
		TimeoutPerRequest: true, Group: "Coordination",
		Summary: "register or discover service instances",
		Details: `Services are stored under /services.

  cox service register web a1 10.0.0.7:8080 -- ./server
  service list web
  cox service watch --json web`,
		Subcommands: []*command.Verb{{
			Name: "register", Args: "NAME ID ADDRESS", ArgsMin: 3, ArgsMax: 3, Program: true,
			Options: []parse.Option{
				parse.Setting("", "tags", "TAG,…", "tags for the registered instance"),
				parse.Setting("", "check", "COMMAND", "health check command, run with sh -c; status 0 passes"),
				parse.Setting("", "ttl", "DURATION", "mark the instance critical after this long without a passing check (default 30s); checks run three times per period"),
				parse.Flag("", "persistent", "register and return immediately; the instance stays until deregister"),
				holdcmd.SessionOption,
			},
			Summary: "keep an instance registered until PROGRAM exits or you press Ctrl-C",
			Details: `ADDRESS is HOST:PORT. Without --check, the instance is healthy as long as cox is running. With
--check, the program starts first and the instance is registered once the check passes. Critical
instances are listed with the check's last line of output. Results are written only when they
change.

If another session holds the ID, cox reports that on stderr and waits. If a single command loses its
session, it registers again with a new one.

With --persistent, the instance has no session or health check. Registering it again updates it but
keeps its health, and deregister removes it.

  cox service register web a1 10.0.0.7:8080 --tags eu,v2 \
    --check 'curl -fsS localhost:8080/health' -- ./server
  service register --persistent db main 10.0.0.9:5432`,
			Run: registerService,
		}, {
			Name: "deregister", Args: "NAME ID", ArgsMin: 2, ArgsMax: 2,
			Summary: "remove a persistent instance",
			Run:     deregister,
		}, {
			Name: "list", Args: "[NAME]", ArgsMax: 1,
			Options: []parse.Option{
				parse.Setting("", "tag", "TAG", "only the instances with this tag"),
				parse.Setting("", "tags", "TAG,…", "only the instances with all of these tags"),
			},
			Summary: "print all services, or the instances of one",
			Details: `  service list
  service list web --tag canary`,
			Run: listServices, ReadOnly: command.Always,
		}, {
			Name: "watch", Args: "NAME", ArgsMin: 1, ArgsMax: 1,
			Summary: "print a service's instances, and their changes until Ctrl-C",
			Run:     watchInstances,
		}},
	}
}

// servicesPath is the parent of all services.
const servicesPath = layout.ServicesRoot

type InstanceRecord struct {
	ID       string            `json:"id"`                 // the instance's ID
	Address  string            `json:"address"`            // its address
	Health   string            `json:"health"`             // `passing` or `critical`
	Note     string            `json:"note,omitempty"`     // why it is critical
	Tags     []string          `json:"tags,omitempty"`     // its tags
	Metadata map[string]string `json:"metadata,omitempty"` // its metadata
	Session  string            `json:"session,omitempty"`  // the ID of its session; absent if it is persistent
}

func newInstanceRecord(i recipes.ServiceInstance) InstanceRecord {
	r := InstanceRecord{ID: i.ID, Address: i.Address, Health: string(i.Health), Note: i.Note, Tags: i.Tags, Metadata: i.Metadata}
	if i.Session != 0 {
		r.Session = i.Session.String()
	}
	return r
}

type ServicesRecord struct {
	Services []string `json:"services"` // the names of the services
}

func (r *ServicesRecord) PrintText(o *render.Output) {
	for _, name := range r.Services {
		o.Printf("%s\n", name)
	}
}

type InstancesRecord struct {
	Service   string           `json:"service"`   // the service's name
	Instances []InstanceRecord `json:"instances"` // its instances
}

func (r *InstancesRecord) PrintText(o *render.Output) {
	rows := [][]string{{"health", "id", "address", "tags", "session", "note"}}
	for _, i := range r.Instances {
		rows = append(rows, []string{i.Health, i.ID, i.Address, strings.Join(i.Tags, ","), i.Session, i.Note})
	}
	o.PrintTable("", rows)
}

// InstanceChangeRecord is one event of "service watch". Event is passing, critical or gone.
type InstanceChangeRecord struct {
	Event    string         `json:"event"`    // `passing`, `critical` or `gone`
	Instance InstanceRecord `json:"instance"` // the instance that the event concerns
}

func (r *InstanceChangeRecord) PrintText(o *render.Output) {
	o.Printf("%-8s  %s  %s", r.Event, r.Instance.ID, r.Instance.Address)
	if r.Instance.Note != "" && r.Event == string(recipes.HealthCritical) {
		o.Printf("  %s", r.Instance.Note)
	}
	o.Printf("\n")
}

type RegisteredRecord struct {
	Service string `json:"service"` // the service's name
	ID      string `json:"id"`      // the instance's ID
	Address string `json:"address"` // its address
}

func (r *RegisteredRecord) PrintText(o *render.Output) {
	o.Printf("Registered %s as %s of %s\n", r.Address, r.ID, r.Service)
}

func listServices(c *command.Call) error {
	tags := splitTags(c.Values["tags"])
	if c.Has("tags") && tags == nil {
		return c.Misuse("--tags needs at least one tag")
	}
	if c.Has("tag") {
		tags = append(tags, c.Values["tag"])
	}
	if tags != nil && len(c.Args) == 0 {
		return c.Misuse("--tag and --tags select instances, so they need the service's NAME")
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	registry := recipes.NewRegistry(cl, servicesPath)
	ctx, cancel := c.RequestContext()
	defer cancel()
	if len(c.Args) == 0 {
		names, err := registry.Services(ctx)
		if err != nil {
			return err
		}
		return c.Print(&ServicesRecord{append([]string{}, names...)})
	}
	instances, err := registry.Lookup(ctx, c.Args[0])
	if err != nil {
		return err
	}
	r := &InstancesRecord{c.Args[0], []InstanceRecord{}}
	for _, i := range instances {
		lacks := func(tag string) bool { return !slices.Contains(i.Tags, tag) }
		if !slices.ContainsFunc(tags, lacks) {
			r.Instances = append(r.Instances, newInstanceRecord(i))
		}
	}
	return c.Print(r)
}

// watchInstances prints a service's current instances, and then every change until Ctrl-C.
func watchInstances(c *command.Call) error {
	c.RenewSession()
	cl, err := c.Client()
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	found, err := recipes.NewRegistry(cl, servicesPath).Watch(ctx, c.Args[0])
	if err != nil {
		return err
	}
	defer found.Close()
	before := map[string]recipes.ServiceInstance{}
	var order []string
	check := checker(c, found)
	return follow(c, cl, "the watch", func() (<-chan struct{}, error) {
		now, changed := found.Instances()
		if err := check(); err != nil {
			return nil, err
		}
		is := map[string]recipes.ServiceInstance{}
		for _, i := range now {
			is[i.ID] = i
		}
		for _, id := range order {
			if is[id].Zxid != before[id].Zxid {
				if err := c.Print(&InstanceChangeRecord{"gone", newInstanceRecord(before[id])}); err != nil {
					return nil, err
				}
			}
		}
		order = nil
		for _, i := range now {
			order = append(order, i.ID)
			old := before[i.ID]
			if old.Zxid == i.Zxid && old.Health == i.Health && old.Note == i.Note {
				continue
			}
			if err := c.Print(&InstanceChangeRecord{string(i.Health), newInstanceRecord(i)}); err != nil {
				return nil, err
			}
		}
		before = is
		return changed, nil
	})
}

func registerService(c *command.Call) error {
	if c.Has("persistent") {
		return registerPersistent(c)
	}
	ttl, chosen, err := c.Duration("ttl")
	switch {
	case err != nil:
		return err
	case !chosen:
		ttl = serviceTTLDefault
	case !c.Has("check"):
		return c.Misuse("--ttl needs a --check")
	}
	c.RenewSession()
	cl, program, err := holdcmd.Holder(c, c.Ctx)
	if err != nil {
		return err
	}
	service := recipes.Service{Name: c.Args[0], ID: c.Args[1], Address: c.Args[2], Tags: splitTags(c.Values["tags"])}
	path := nodepath.Join(nodepath.Join(servicesPath, service.Name), service.ID)
	record := &RegisteredRecord{service.Name, service.ID, service.Address}
	register := func(ctx context.Context, note func(string), options ...recipes.RegisterOption) (*recipes.Instance, error) {
		if text := holdcmd.OtherOwner(c, ctx, cl, path); text != "" {
			note(text)
		}
		return recipes.NewRegistry(cl, servicesPath).Register(ctx, service, options...)
	}
	if c.Has("check") {
		check := &run.HealthCheck{
			Command: c.Values["check"], Interval: max(ttl/checksPerTTL, time.Millisecond),
			Register: func(ctx context.Context, note func(string)) (*recipes.Instance, error) {
				return register(ctx, note, recipes.WithTTL(ttl))
			},
		}
		return holdcmd.Hold(c, c.RunSession(cl).HoldChecked(path, check), program, nil, record)
	}
	instance, err := register(c.Ctx, func(text string) { c.Out.Note("%s", text) })
	if err != nil {
		return err
	}
	return holdcmd.Hold(c, c.RunSession(cl).HoldRegistration(path, instance, instance.Close), program, nil, record)
}

// splitTags splits the comma-separated value of --tags, dropping empty tags.
func splitTags(text string) (tags []string) {
	for tag := range strings.SplitSeq(text, ",") {
		tag = strings.TrimSpace(tag)
		if tag != "" {
			tags = append(tags, tag)
		}
	}
	return tags
}
