package recipes

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/clientside/valueschema"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// WithSchema replaces the config's JSON Schema in the transaction that writes the value, which must
// match the new schema. Later writes and reads are checked against it, in every client. An empty
// schema, or {}, removes it. schema may be the content of a file with a byte order mark.
//
// The write fails with [ErrInvalid] if the schema has an unknown type or keyword, refers to anything
// but its own $defs or definitions, is recursive, or exceeds a limit in docs/limits.md.
func WithSchema(schema []byte) ConfigSetOption {
	return func(ch *configChange) { ch.setsSchema, ch.schema = true, schema }
}

// WithCheckRunner makes a Config pass each schema check to run, which calls it or returns an error.
// A server uses it to limit the checks that are in progress.
//
// Unstable: not for applications; it may change in any release.
func WithCheckRunner[T any](run func(ctx context.Context, check func() error) error) ConfigOption[T] {
	return func(cf *Config[T]) { cf.runCheck = run }
}

// Schema returns the config's JSON Schema, or nil if it has none.
func (cf *Config[T]) Schema(ctx context.Context) ([]byte, error) {
	r, err := readRevision(ctx, cf.c, cf.path, freshest(cf.c))
	return r.schema, failed("get", cf.path, err)
}

// Check returns [ErrInvalid] if [Config.Set] would. It writes nothing.
//
// Unstable: not for applications; it may change in any release.
func (cf *Config[T]) Check(ctx context.Context, value T, options ...ConfigSetOption) error {
	r, err := readRevision(ctx, cf.c, cf.path, freshest(cf.c))
	if err == nil {
		_, _, err = cf.prepare(ctx, &r, configChangeOf(options), value)
	}
	return failed("check", cf.path, err)
}

// prepare encodes and checks the value of a change to r. It returns the operations which ensure
// that the value is stored beside the schema that it was checked against.
func (cf *Config[T]) prepare(ctx context.Context, r *revision, ch configChange, value any) (data []byte, ops []client.Op, err error) {
	for name := range strings.SplitSeq(cf.path, "/") {
		// A config with a history of its own already exists, so writing it adds no false version.
		if name == layout.SchemaName || layout.ParseVersion(name) > 0 && len(r.kept) == 0 {
			return nil, nil, fmt.Errorf("%w: the name %s is reserved for a config's schema or history", client.ErrBadArguments, name)
		}
	}
	schema, path := r.schema, schemaPath(cf.path)
	switch {
	case schema != nil:
		ops = append(ops, client.CheckOp(path, client.IfMzxid(r.schemaZxid)))
	case r.stat.Mzxid != 0:
		ops = append(ops, client.AbsentOp(path))
	}
	if ch.setsSchema {
		if schema, err = compactSchema(ch.schema); err != nil {
			return nil, nil, invalid(fmt.Errorf("invalid schema: %w", err))
		}
		switch {
		case schema != nil && r.schema != nil: // keep the node, and so its ACL
			ops = append(ops, client.SetOp(path, schema))
		case schema != nil:
			create, err := cf.createSchemaOp(ctx, r, schema)
			if err != nil {
				return nil, nil, err
			}
			ops = append(ops, create)
		case r.schema != nil:
			ops = append(ops, client.DeleteTreeOp(path))
		}
	}
	if data, err = cf.encode(value); err != nil {
		return nil, nil, err
	}
	return data, ops, cf.conforms(ctx, schema, data)
}

// createSchemaOp gives a new schema the config's ACL, because editing the schema can make readers
// fall back to an older version.
func (cf *Config[T]) createSchemaOp(ctx context.Context, r *revision, schema []byte) (client.Op, error) {
	if r.stat.Mzxid == 0 {
		return client.CreateOp(schemaPath(cf.path), schema), nil
	}
	list, _, err := cf.c.ACL(ctx, cf.path)
	if plumbing.HidesHashes(list) {
		err = fmt.Errorf("%w: copying the config's digest ACL to its schema needs the admin permission", client.ErrNoAuth)
	}
	return client.CreateOp(schemaPath(cf.path), schema, client.WithACL(list)), err
}

// compactSchema returns the text of a schema as it is stored, or nil if it is empty.
func compactSchema(file []byte) ([]byte, error) {
	if len(file) == 0 {
		return nil, nil
	}
	var compact bytes.Buffer
	text, err := usertext.Decode(file)
	if err := cmp.Or(err, json.Compact(&compact, []byte(text))); err != nil || compact.String() == "{}" {
		return nil, err
	}
	return compact.Bytes(), nil
}

// conforms returns [ErrInvalid] unless schema is nil or accepts data. Any other error means that
// the check did not run.
func (cf *Config[T]) conforms(ctx context.Context, schema, data []byte) error {
	check := func() error {
		if err := valueschema.Check(schema, data); err != nil {
			return invalid(err)
		}
		return nil
	}
	switch {
	case schema == nil:
		return nil
	case cf.runCheck != nil:
		return cf.runCheck(ctx, check)
	}
	return check()
}

func schemaPath(config string) string { return nodepath.Join(config, layout.SchemaName) }
