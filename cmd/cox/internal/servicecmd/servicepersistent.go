package servicecmd

import (
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/holdcmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/recipes"
)

type DeregisteredRecord struct {
	Service string `json:"service"` // the service's name
	ID      string `json:"id"`      // the instance's ID
	Deleted bool   `json:"deleted"` // always true
}

func (r *DeregisteredRecord) PrintText(o *render.Output) {
	o.Printf("Deregistered %s of %s\n", r.ID, r.Service)
}

// persistentInstance returns the record of the instance that the arguments NAME and ID select.
func persistentInstance(c *command.Call) (*client.Client, recipes.InstanceRecord, error) {
	cl, err := c.Client()
	if err != nil {
		return nil, recipes.InstanceRecord{}, err
	}
	record, err := recipes.NewRegistry(cl, servicesPath).Record(c.Args[0], c.Args[1], recipes.NoSession)
	return cl, record, err
}

func registerPersistent(c *command.Call) error {
	if c.Program != nil || c.Has("check") || c.Has("ttl") || c.Has(holdcmd.SessionOption.Long) {
		return c.Misuse("a persistent instance takes no PROGRAM, --check, --ttl or --%s", holdcmd.SessionOption.Long)
	}
	cl, record, err := persistentInstance(c)
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	spec := recipes.InstanceSpec{Address: c.Args[2], Tags: splitTags(c.Values["tags"]), Health: recipes.HealthPassing, KeepHealth: true}
	if _, _, err := record.Put(ctx, spec, cl.Multi); err != nil {
		return err
	}
	return c.Print(&RegisteredRecord{c.Args[0], c.Args[1], spec.Address})
}

func deregister(c *command.Call) error {
	cl, record, err := persistentInstance(c)
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	if err := record.Delete(ctx, cl.Multi); err != nil {
		return err
	}
	return c.Print(&DeregisteredRecord{c.Args[0], c.Args[1], true})
}
