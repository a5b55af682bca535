package recipes

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/internal/schema/layout/hostport"
)

var (
	// ErrRegistered means that another session has registered the instance.
	//
	// Unstable: not for applications; it may change in any release.
	ErrRegistered = errors.New("registered by another session")

	// ErrNotRegistered means that the session has not registered the instance.
	//
	// Unstable: not for applications; it may change in any release.
	ErrNotRegistered = errors.New("this session has not registered this instance")
)

// healthFailing is written instead of HealthCritical, and without a note, when a full quota or
// cluster rejects a write that enlarges the record. It has the same length as HealthPassing, so the
// record does not grow. All releases treat an unknown health value as critical.
const healthFailing Health = "failing"

// InstanceRecord manages the node of a service instance for a session that outlives a process, such
// as an HTTP session. Unlike an [Instance] it keeps no state and runs no goroutine: each method
// reads the node and writes through the given commit function.
//
// Unstable: not for applications; it may change in any release.
type InstanceRecord struct {
	c     *client.Client
	path  string
	owner client.SessionID
}

// NoSession is the owner of a persistent instance, which stays registered until it is deleted.
//
// Unstable: not for applications; it may change in any release.
const NoSession client.SessionID = 0

// Record returns the record of instance id of a service, as owned by a session or [NoSession]. It
// does not contact the service. An invalid name or id is a client.ErrBadArguments.
//
// Unstable: not for applications; it may change in any release.
func (r *Registry) Record(name, id string, owner client.SessionID) (InstanceRecord, error) {
	path, err := r.servicePath("register", name)
	if err == nil {
		err = checkInstanceID(path, id)
	}
	return InstanceRecord{r.c, nodepath.Join(path, id), owner}, err
}

// Path returns the path of the instance's node.
func (r InstanceRecord) Path() string { return r.path }

// InstanceSpec is the argument of [InstanceRecord.Put].
//
// Unstable: not for applications; it may change in any release.
type InstanceSpec struct {
	Address  string
	Tags     []string
	Metadata map[string]string
	Health   Health
	Note     string
	Check    json.RawMessage // stored for the health checker; may be nil

	KeepHealth bool // an existing record with the same Check keeps its health and note
	Replace    bool // take the instance over from another session
}

// Put registers or updates the instance and returns its health. commit must write in the owner's
// session; it receives no operations if nothing changes. Put fails with [ErrRegistered],
// [client.ErrBadArguments] or [client.ErrTooLarge].
func (r InstanceRecord) Put(ctx context.Context, spec InstanceSpec, commit CommitFunc) (_ Health, created bool, _ error) {
	record := layout.Instance{
		Address: spec.Address, Tags: spec.Tags, Metadata: spec.Metadata,
		Health: string(spec.Health), Note: truncate(spec.Note, layout.NoteBytesMax), Check: spec.Check,
	}
	data, err := encodeNewInstance(r.path, record)
	if err != nil {
		return "", false, err
	}
	n, err := r.c.Get(ctx, r.path, linearizable)
	ops := []client.Op{client.CreateOp(r.path, data, client.Ephemeral(), client.ContainerParents())}
	if r.owner == NoSession {
		ops[0] = client.CreateOp(r.path, data, client.ContainerParents())
	}
	owner := client.SessionID(n.Stat.Owner)
	created = err != nil || owner != r.owner
	switch {
	case errors.Is(err, client.ErrNoNode):
		err = nil
	case err != nil:
	case owner == r.owner:
		var old layout.Instance
		if spec.KeepHealth && json.Unmarshal(n.Data, &old) == nil && old.Health != "" && bytes.Equal(old.Check, spec.Check) {
			record.Health, record.Note = old.Health, old.Note
			data, err = marshal(record)
		}
		ops = nil
		if !bytes.Equal(data, n.Data) {
			ops = []client.Op{client.SetOp(r.path, data, client.IfCzxid(n.Stat.Czxid))}
		}
	case spec.Replace:
		ops = slices.Insert(ops, 0, client.DeleteOp(r.path, client.IfCzxid(n.Stat.Czxid)))
	case owner == NoSession:
		err = fmt.Errorf("%w (persistently, until it is deregistered)", ErrRegistered)
	default:
		err = fmt.Errorf("%w (%v)", ErrRegistered, owner)
	}
	if err == nil {
		_, err = commit(ctx, ops...)
	}
	return Health(record.Health), created, failed("register", r.path, err)
}

// SetHealth updates the health and note, preserving all other fields, known or unknown. commit
// receives no operations if nothing changes. SetHealth fails with [ErrNotRegistered] or
// [ErrInvalid].
func (r InstanceRecord) SetHealth(ctx context.Context, health Health, note string, commit CommitFunc) error {
	note = truncate(note, layout.NoteBytesMax)
	for {
		n, err := r.read(ctx)
		if err != nil {
			return failed("report", r.path, err)
		}
		data, err := withHealth(n.Data, health, note)
		if err != nil {
			return failed("report", r.path, invalid(err))
		}
		var ops []client.Op
		if !bytes.Equal(data, n.Data) {
			ops = append(ops, client.SetOp(r.path, data, client.IfMzxid(n.Stat.Mzxid)))
		}
		_, err = commit(ctx, ops...)
		if health == HealthCritical && isFull(err) {
			health, note = healthFailing, ""
		} else if !isConflict(err) {
			return failed("report", r.path, err)
		}
	}
}

// withHealth returns an instance record with its health and note replaced.
func withHealth(data []byte, health Health, note string) ([]byte, error) {
	var old layout.Instance
	var raw map[string]json.RawMessage
	if err := cmp.Or(json.Unmarshal(data, &old), json.Unmarshal(data, &raw)); err != nil {
		return nil, err
	}
	if raw == nil {
		return nil, errors.New("the record is null")
	}
	if Health(old.Health) == health && old.Note == note {
		return data, nil
	}
	fields := map[string]any{}
	for name, value := range raw {
		fields[name] = value
	}
	fields["health"], fields["note"] = health, note
	if note == "" {
		delete(fields, "note")
	}
	return marshal(fields)
}

// Delete removes the instance. It fails with [ErrNotRegistered] unless the session owns it.
func (r InstanceRecord) Delete(ctx context.Context, commit CommitFunc) error {
	n, err := r.read(ctx)
	if err == nil {
		_, err = commit(ctx, client.DeleteOp(r.path, client.IfCzxid(n.Stat.Czxid)))
	}
	return failed("deregister", r.path, err)
}

func (r InstanceRecord) read(ctx context.Context) (client.Node, error) {
	n, err := r.c.Get(ctx, r.path, linearizable)
	if errors.Is(err, client.ErrNoNode) || err == nil && client.SessionID(n.Stat.Owner) != r.owner {
		err = ErrNotRegistered
		if r.owner == NoSession {
			err = notPersistent{}
		}
	}
	return n, err
}

// notPersistent is [ErrNotRegistered] for a record without a session.
type notPersistent struct{}

func (notPersistent) Error() string { return "no such persistent instance" }
func (notPersistent) Unwrap() error { return ErrNotRegistered }

// encodeNewInstance validates and encodes a record that is about to be registered at path.
func encodeNewInstance(path string, record layout.Instance) ([]byte, error) {
	if err := checkAddress(path, record.Address); err != nil {
		return nil, err
	}
	data, err := marshal(record)
	if len(data) > layout.InstanceBytesMax {
		detail := fmt.Sprintf("its record has %d bytes of JSON, the limit is %d", len(data), layout.InstanceBytesMax)
		return nil, &Error{Op: "register", Path: path, Err: client.ErrTooLarge, Detail: detail}
	}
	return data, failed("register", path, err)
}

func checkAddress(path, address string) error {
	if hostport.Valid(address) {
		return nil
	}
	detail := fmt.Sprintf("the address %q is not host:port", address)
	return &Error{Op: "register", Path: path, Err: client.ErrBadArguments, Detail: detail}
}

func checkInstanceID(path, id string) error {
	if fault := nameProblem(id); fault != "" {
		return &Error{Op: "register", Path: path, Err: client.ErrBadArguments, Detail: fmt.Sprintf("the id %q %s", id, fault)}
	}
	return nil
}
