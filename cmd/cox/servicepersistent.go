package main

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/recipes"
)

type deregisteredRecord struct {
	Service string `json:"service"` // the service's name
	ID      string `json:"id"`      // the instance's ID
	Deleted bool   `json:"deleted"` // always true
}

func (r *deregisteredRecord) PrintText(o *render.Output) {
	o.Printf("Deregistered %s of %s\n", r.ID, r.Service)
}

// changePersistentInstance runs service register --persistent and service deregister.
func (c *call) changePersistentInstance() error {
	deregister := c.Args[0] == "deregister"
	switch {
	case deregister && (len(c.Args) != 3 || c.Has("tags")):
		return c.Misuse("service deregister takes a NAME and an ID")
	case c.Program != nil || c.Has("check") || c.Has("ttl") || c.Has(sessionOption.Long):
		return c.Misuse("a persistent instance takes no PROGRAM, --check, --ttl or --%s", sessionOption.Long)
	}
	cl, err := c.client()
	if err != nil {
		return err
	}
	name, id := c.Args[1], c.Args[2]
	record, err := recipes.NewRegistry(cl, servicesPath).Record(name, id, recipes.NoSession)
	if err != nil {
		return err
	}
	ctx, cancel := c.requestContext()
	defer cancel()
	if deregister {
		if err := record.Delete(ctx, cl.Multi); err != nil {
			return err
		}
		return c.print(&deregisteredRecord{name, id, true})
	}
	spec := recipes.InstanceSpec{Address: c.Args[3], Tags: splitTags(c.Values["tags"]), Health: recipes.HealthPassing, KeepHealth: true}
	if _, _, err := record.Put(ctx, spec, cl.Multi); err != nil {
		return err
	}
	return c.print(&registeredRecord{name, id, spec.Address})
}
