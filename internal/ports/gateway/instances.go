package gateway

import (
	"cmp"
	"encoding/json"
	"net/http"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/healthcheck"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/internal/schema/layout/hostport"
	"github.com/coxswain-io/coxswain/recipes"
)

// registrationJSON is the body of a request that registers an instance.
type registrationJSON struct {
	Address  string            `json:"address" api:"required"` // the instance's address
	Tags     []string          `json:"tags"`                   // its tags
	Metadata map[string]string `json:"metadata"`               // its metadata
	Check    *healthcheck.Spec `json:"check"`                  // its health check
	Report   *reportJSON       `json:"report"`                 // its initial health; cannot be combined with `check`
}

// reportJSON is the body of a health report.
type reportJSON struct {
	Health recipes.Health `json:"health"` // the instance's health
	Note   string         `json:"note"`   // why it is critical
}

func (r *reportJSON) validate() error {
	switch {
	case r.Health != recipes.HealthPassing && r.Health != recipes.HealthCritical:
		return problem.BadRequest("health: want passing or critical, not %q", r.Health)
	case len(r.Note) > layout.NoteBytesMax:
		return problem.BadRequest("note: the limit is %d bytes", layout.NoteBytesMax)
	}
	return nil
}

// registeredJSON is the response to a registration or a health report.
type registeredJSON struct {
	Service string         `json:"service"`           // the service's name
	ID      string         `json:"id"`                // the instance's ID
	Health  recipes.Health `json:"health"`            // its health
	Session string         `json:"session,omitempty"` // the ID of its session; absent if it is persistent
}

func registry(c *client.Client) *recipes.Registry { return recipes.NewRegistry(c, layout.ServicesRoot) }

// instance returns the record of the instance named in the URL, and the key that identifies its
// health check.
func (r *request) instance() (recipes.InstanceRecord, healthcheck.Key, error) {
	session := r.caller.Session.Session()
	switch persistent, err := r.flag(persistentParam.name); {
	case err != nil:
		return recipes.InstanceRecord{}, healthcheck.Key{}, err
	case persistent && session != recipes.NoSession:
		return recipes.InstanceRecord{}, healthcheck.Key{}, problem.BadRequest("a persistent instance has no session; omit the header %s", sessionHeader)
	case !persistent && session == recipes.NoSession:
		return recipes.InstanceRecord{}, healthcheck.Key{}, problem.BadRequest("%v, or use ?persistent=true", needsSession())
	}
	record, err := registry(r.client).Record(r.PathValue("name"), r.PathValue("id"), session)
	if err != nil {
		err = problem.BadRequest("want /v1/services/NAME/ID, each without a slash: %v", err)
	}
	return record, healthcheck.Key{Session: session, Path: r.absolute(record.Path())}, err
}

func (r *request) replyRegistered(status int, health recipes.Health) error {
	registered := registeredJSON{Service: r.PathValue("name"), ID: r.PathValue("id"), Health: health}
	if !r.caller.Session.IsZero() {
		registered.Session = r.caller.Session.Session().String()
	}
	return r.reply(status, registered)
}

// instanceSpec parses the body of a registration request. plan is nil if it has no health check.
func (r *request) instanceSpec() (spec recipes.InstanceSpec, plan *healthcheck.Plan, err error) {
	var body registrationJSON
	if err := r.readJSON(&body); err != nil {
		return spec, nil, err
	}
	if !hostport.Valid(body.Address) {
		return spec, nil, problem.BadRequest("address: want HOST:PORT, not %q", body.Address)
	}
	spec = recipes.InstanceSpec{Address: body.Address, Tags: body.Tags, Metadata: body.Metadata, Health: recipes.HealthPassing, KeepHealth: true}
	if body.Report != nil {
		if body.Check != nil {
			return spec, nil, problem.BadRequest("report and check are mutually exclusive")
		}
		if err := body.Report.validate(); err != nil {
			return spec, nil, err
		}
		spec.Health, spec.Note, spec.KeepHealth = body.Report.Health, body.Report.Note, false
	}
	if spec.Replace, err = r.flag("replace"); err != nil || body.Check == nil {
		return spec, nil, err
	}
	if r.caller.Session.IsZero() {
		return spec, nil, problem.BadRequest("health checks need a session; report a persistent instance's health with PUT …/health")
	}
	accepted, err := r.gateway.checks.Accept(body.Check)
	if err != nil {
		return spec, nil, err
	}
	if accepted.Reports {
		spec.KeepHealth = false // registering counts as a passing report
	} else {
		spec.Health, spec.Note = recipes.HealthCritical, "not checked yet"
	}
	spec.Check, err = json.Marshal(body.Check)
	return spec, &accepted, err
}

func putInstance(r *request) error {
	record, key, err := r.instance()
	if err != nil {
		return err
	}
	checks := r.gateway.checks
	spec, plan, err := r.instanceSpec()
	if err == nil && plan != nil && !checks.Has(key) {
		err = cmp.Or(checks.CheckCapacity(key), r.keep(healthcheck.Bytes))
	}
	if err != nil {
		return err
	}
	var health recipes.Health
	var created bool
	replayed, err := r.once(func(commit recipes.CommitFunc) (err error) {
		health, created, err = record.Put(r.ctx, spec, commit)
		return err
	})
	switch {
	case err != nil:
		// If the outcome is unknown, the instance may have been registered despite the error. Read
		// its record in the background, and start its health check if it exists.
		if outcome(err) != "" && r.shared.Lasting {
			checks.Recover(r.shared, r.caller, key.Path)
		}
		return err
	case replayed:
		stat, _, err := r.client.Exists(r.ctx, record.Path())
		health, created = cmp.Or(health, spec.Health), err == nil && stat.Czxid == r.zxid
	case plan == nil:
		checks.Stop(key)
	default:
		checks.Start(key, r.shared, r.caller, plan)
	}
	if created {
		return r.replyRegistered(http.StatusCreated, health)
	}
	return r.replyRegistered(http.StatusOK, health)
}

func deleteInstance(r *request) error {
	record, key, err := r.instance()
	if err != nil {
		return err
	}
	replayed, err := r.once(func(commit recipes.CommitFunc) error { return record.Delete(r.ctx, commit) })
	if err != nil {
		return err
	}
	if !replayed {
		r.gateway.checks.Stop(key)
	}
	return r.replyEmpty(http.StatusNoContent)
}

func putHealth(r *request) error {
	record, key, err := r.instance()
	if err != nil {
		return err
	}
	body := reportJSON{Health: recipes.HealthPassing}
	if err := r.readJSON(&body); err != nil {
		return err
	}
	if err := body.validate(); err != nil {
		return err
	}
	if r.gateway.checks.Probes(key) {
		return &problem.Problem{Status: http.StatusConflict, Code: "Checked", Path: record.Path(), Detail: "the server probes this instance; to report its health, register it without a check or with a ttl"}
	}
	replayed, err := r.once(func(commit recipes.CommitFunc) error { return record.SetHealth(r.ctx, body.Health, body.Note, commit) })
	if err != nil {
		return err
	}
	if !replayed {
		r.gateway.checks.Report(key, body.Health, body.Note)
	}
	return r.replyRegistered(http.StatusOK, body.Health)
}
