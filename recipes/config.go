package recipes

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// ErrNoVersion means that no value is set or the version is not in the history.
var ErrNoVersion = errors.New("no such version")

// A Config is a typed, versioned value with history and rollback. It suits widely watched data that
// rarely changes, such as settings, feature flags and routing tables. Values are validated on both
// write and read.
//
//	/config/limits               {"rate":100}                         current value, plain JSON
//	/config/limits/v-0000000007  {"value":{"rate":80},"by":"0x1f",…}  previous version
//	/config/limits/v-0000000008  {"value":{"rate":100},…}             current version
//	/config/limits/.schema       {"type":"object",…}                  optional; see WithSchema
//
// It provides these guarantees:
//
//   - [Config.Set] atomically writes the value, records its version and prunes the history.
//     Versions are numbered from 1 in transaction order and are not reused unless the path is
//     deleted.
//   - An invalid value is never written. If another program writes one, a [ConfigWatch] keeps the
//     last valid value and reports the error.
//   - [Config.Rollback] writes an old value as a new version, so version numbers never decrease.
//   - [Config.Update] never loses a concurrent change.
//
// Processes observe a change at different times, so values that must change together belong in one
// Config. Deleting the path resets version numbers but not [Versioned].Zxid; use the zxid to
// identify and order values. After a config is copied or moved, its value and all its history
// entries have the zxid of the transaction that copied or moved them. Until the next Set,
// [IfCurrent] therefore also accepts the zxid of an older version.
//
// A direct write, one that sets the node without going through Config, counts as the next version.
// The following Set adds that version to the history with its original zxid and time. Consecutive
// direct writes share a version number, and only the last is kept. Unrelated children are ignored,
// so configs can be nested, but more than a few thousand cause [client.ErrTooMany].
//
// Get costs two reads, the second served from the connected server's memory. Set costs the same two
// reads and a write, and repeats all three on conflict after a growing random delay. Set also reads
// the client's identity once. A watch costs one event and two reads per change. The service keeps
// the current value in memory twice and older values once. A schema adds one local read and one
// check to each operation. Values are limited to 1 MiB minus a few hundred bytes.
//
// A Config is stateless and safe for concurrent use. By comparison, Curator's SharedValue and
// PersistentNode keep no history, while etcd and Consul may compact history at any time and do not
// validate values.
type Config[T any] struct {
	c        *client.Client
	path     string
	keep     int // 0 to use the stored number
	validate func(T) error
	runCheck func(context.Context, func() error) error // see WithCheckRunner; may be nil
}

// A ConfigOption configures a [Config].
type ConfigOption[T any] func(*Config[T])

// WithValidation sets a validator, which returns nil for valid values. Readers and writers may call
// it at any time from any goroutine. By default any value that decodes from JSON is valid.
func WithValidation[T any](f func(T) error) ConfigOption[T] {
	return func(cf *Config[T]) { cf.validate = f }
}

// WithHistory sets the number of versions to retain, including the current version, from 1 to 1000.
// Each Set stores the number, and writers without this option use the stored one. The default is 50.
func WithHistory[T any](n int) ConfigOption[T] {
	return func(cf *Config[T]) { cf.keep = min(max(n, 1), historyMax) }
}

// NewConfig returns the config at /config/NAME, or at name if that starts with a slash. It need not
// exist. NewConfig does not contact the service.
func NewConfig[T any](c *client.Client, name string, options ...ConfigOption[T]) *Config[T] {
	cf := &Config[T]{c: c, path: layout.PathOf(layout.ConfigRoot, name), validate: func(T) error { return nil }}
	for _, o := range options {
		o(cf)
	}
	return cf
}

// Versioned is a value with its version.
type Versioned[T any] struct {
	Value   T
	Version int64       // starts at 1; 0 if there is no value
	Zxid    client.Zxid // transaction that wrote the value; unique and increasing
	Time    time.Time   // write time, according to the writer's server

	// The remaining fields are set only for history entries.
	By      client.SessionID // writer's session; 0 if unknown
	User    string           // as recorded by the writer's client; empty if anonymous or unknown
	Comment string
	Err     error // [ErrInvalid] if the value is unusable; Value is then zero
}

// A ConfigSetOption configures a write to a [Config].
type ConfigSetOption func(*configChange)

// configChange holds the settings from a list of [ConfigSetOption] values.
type configChange struct {
	comment string
	user    string
	guarded bool
	current client.Zxid
	commit  CommitFunc

	setsSchema bool
	schema     []byte
}

// CommitWith writes the change through commit. Pass [Hold.Commit] to change a config only while a
// lock is held.
//
// Unstable: not for applications; it may change in any release.
func CommitWith(commit CommitFunc) ConfigSetOption {
	return func(ch *configChange) { ch.commit = commit }
}

// WithComment stores a comment with the version.
func WithComment(text string) ConfigSetOption { return func(ch *configChange) { ch.comment = text } }

// IfCurrent makes the write fail with [client.ErrMismatch] unless the current [Versioned].Zxid is
// z, where 0 means no value. By default writes are unconditional.
func IfCurrent(z client.Zxid) ConfigSetOption {
	return func(ch *configChange) { ch.guarded, ch.current = true, z }
}

func configChangeOf(options []ConfigSetOption) configChange {
	var ch configChange
	for _, o := range options {
		o(&ch)
	}
	return ch
}

// Get returns the current value, or [ErrNoVersion] if there is none. If another program wrote an
// invalid value, Get returns [ErrInvalid] with Version, Zxid and Time set.
func (cf *Config[T]) Get(ctx context.Context) (Versioned[T], error) {
	r, err := readRevision(ctx, cf.c, cf.path, freshest(cf.c))
	if err != nil {
		return Versioned[T]{}, failed("get", cf.path, err)
	}
	v, err := cf.versioned(ctx, r)
	return v, failed("get", cf.path, err)
}

// Set writes value and returns the new version. If ctx is done first, the write may still be
// applied. Set returns [ErrInvalid] before sending an invalid value. It can also fail with
// [client.ErrMismatch] (see [IfCurrent]), [client.ErrTooLarge] or an error from
// [client.Client.Create].
func (cf *Config[T]) Set(ctx context.Context, value T, options ...ConfigSetOption) (Versioned[T], error) {
	v, err := cf.write(ctx, configChangeOf(options), func(*revision) (draft[T], error) { return draft[T]{value: value}, nil })
	return v, failed("set", cf.path, err)
}

// Update calls f with the current value, or the zero value if there is none, and writes the result.
// On conflict it calls f again with the newer value. If f fails, Update writes nothing and returns
// that error. It returns [ErrInvalid] if either value is invalid, and otherwise fails like
// [Config.Set].
func (cf *Config[T]) Update(ctx context.Context, f func(T) (T, error), options ...ConfigSetOption) (Versioned[T], error) {
	v, err := cf.write(ctx, configChangeOf(options), func(r *revision) (d draft[T], err error) {
		var present Versioned[T]
		if r.version > 0 {
			if present, err = cf.versioned(ctx, *r); err != nil {
				return d, err
			}
		}
		d.value, err = f(present.Value)
		return d, err
	})
	return v, failed("update", cf.path, err)
}

// Rollback writes an earlier value as a new version and returns it. The default comment records the
// rollback. It fails with [ErrNoVersion], [ErrInvalid] if the value is no longer valid, or an error
// from [Config.Set].
func (cf *Config[T]) Rollback(ctx context.Context, version int64, options ...ConfigSetOption) (Versioned[T], error) {
	ch := configChangeOf(options)
	if ch.comment == "" {
		ch.comment = fmt.Sprintf("rollback to version %d", version)
	}
	v, err := cf.write(ctx, ch, func(r *revision) (d draft[T], err error) {
		d.exact = r.data
		if !r.external || r.version != version {
			e, err := readVersion(ctx, cf.c, cf.path, version)
			if err != nil {
				return d, err
			}
			var record versionRecord
			if err := json.Unmarshal(e.data, &record); err != nil {
				return d, invalid(err)
			}
			d.exact, d.guards = record.Value, []client.Op{client.CheckOp(e.path, client.IfCzxid(e.stat.Czxid))}
		}
		d.value, err = cf.decode(d.exact)
		return d, err
	})
	return v, failed("rollback", cf.path, err)
}

// At returns the given version from the history, or [ErrNoVersion]. On [ErrInvalid], the version's
// metadata is still set.
func (cf *Config[T]) At(ctx context.Context, version int64) (Versioned[T], error) {
	e, err := readVersion(ctx, cf.c, cf.path, version)
	if errors.Is(err, ErrNoVersion) {
		if v, err := cf.direct(ctx); err != nil || v.Version == version && version > 0 {
			return v, failed("get", cf.path, cmp.Or(err, v.Err))
		}
	}
	if err != nil {
		return Versioned[T]{}, failed("get", cf.path, err)
	}
	v := cf.fromHistory(e)
	return v, failed("get", cf.path, v.Err)
}

// History returns the retained versions, newest first, including a current value that was written
// directly to the node. Unusable versions have Err set. Like At, History does not check stored
// versions against the current schema. A nonexistent path has an empty history.
func (cf *Config[T]) History(ctx context.Context) ([]Versioned[T], error) {
	// Read a directly written value first, because a concurrent Set moves it into the history.
	direct, err := cf.direct(ctx)
	if err != nil {
		return nil, failed("history", cf.path, err)
	}
	kept, err := readHistory(ctx, cf.c, cf.path)
	if err != nil {
		return nil, failed("history", cf.path, err)
	}
	versions := make([]Versioned[T], 0, len(kept)+1)
	if direct.Version > 0 && (len(kept) == 0 || direct.Version > kept[len(kept)-1].number) {
		versions = append(versions, direct)
	}
	for _, e := range slices.Backward(kept) {
		versions = append(versions, cf.fromHistory(e))
	}
	return versions, nil
}

// direct returns the current value if it bypassed Set, and otherwise version 0.
func (cf *Config[T]) direct(ctx context.Context) (Versioned[T], error) {
	r, err := readRevision(ctx, cf.c, cf.path, freshest(cf.c))
	if errors.Is(err, client.ErrTooMany) {
		err = nil // History reads in pages, so it works despite too many children
	}
	if !r.external {
		return Versioned[T]{}, err
	}
	v, err := cf.versioned(ctx, r)
	if err != nil && !errors.Is(err, ErrInvalid) {
		return Versioned[T]{}, err
	}
	v.Comment, v.Err = "written directly to the node", err
	return v, nil
}

// A draft is a value to be written.
type draft[T any] struct {
	value  T
	exact  json.RawMessage // if not nil, it is stored instead of value, whose type may lack some fields
	guards []client.Op     // added to the same transaction
}

// write calls next with the current revision and stores the draft that next returns. On conflict,
// it rereads the revision and calls next again.
func (cf *Config[T]) write(ctx context.Context, ch configChange, next func(*revision) (draft[T], error)) (Versioned[T], error) {
	who, err := cf.c.WhoAmI(ctx)
	if err != nil {
		return Versioned[T]{}, err
	}
	ch.user = who.User
	// Retries can read locally, because the server that reported the conflict has applied the
	// conflicting write.
	for retry, level := newBackoff(), linearizable; ; level = local {
		r, err := readRevision(ctx, cf.c, cf.path, level)
		if err != nil {
			return Versioned[T]{}, err
		}
		if err := ch.allowed(&r); err != nil {
			return Versioned[T]{}, err
		}
		d, err := next(&r)
		if err != nil {
			return Versioned[T]{}, err
		}
		var stored any = d.value
		if d.exact != nil {
			stored = d.exact
		}
		data, schemaOps, err := cf.prepare(ctx, &r, ch, stored)
		if err != nil {
			return Versioned[T]{}, err
		}
		keep, err := r.historyLength(ctx, cf.c, cf.path, cf.keep)
		if err != nil {
			return Versioned[T]{}, err
		}
		stat, overtaken, err := r.replace(ctx, cf.c, cf.path, data, ch, keep, append(d.guards, schemaOps...))
		if !overtaken {
			if err != nil {
				return Versioned[T]{}, err
			}
			return Versioned[T]{Value: d.value, Version: r.next(), Zxid: stat.Mzxid, Time: time.UnixMilli(stat.MtimeMS)}, nil
		}
		if _, err := retry.wait(ctx); err != nil {
			return Versioned[T]{}, err
		}
	}
}

// versioned checks and decodes the current value in r.
func (cf *Config[T]) versioned(ctx context.Context, r revision) (Versioned[T], error) {
	if r.version == 0 {
		return Versioned[T]{}, fmt.Errorf("%w: the config has no value", ErrNoVersion)
	}
	v := Versioned[T]{Version: r.version, Zxid: r.stat.Mzxid, Time: time.UnixMilli(r.stat.MtimeMS)}
	err := cf.conforms(ctx, r.schema, r.data)
	if err == nil {
		v.Value, err = cf.decode(r.data)
	}
	return v, err
}

// fromHistory decodes a history entry.
func (cf *Config[T]) fromHistory(e keptVersion) Versioned[T] {
	v := Versioned[T]{Version: e.number, Zxid: e.stat.Czxid, Time: time.UnixMilli(e.stat.CtimeMS)}
	var r versionRecord
	if v.Err = json.Unmarshal(e.data, &r); v.Err != nil {
		v.Err = invalid(v.Err)
		return v
	}
	v.By, v.User, v.Comment = r.session(), r.User, r.Comment
	if r.Zxid > 0 && r.Zxid < v.Zxid {
		v.Zxid, v.Time = r.Zxid, time.UnixMilli(r.Time)
	}
	v.Value, v.Err = cf.decode(r.Value)
	return v
}

// encode returns value as JSON, after checking that the JSON decodes to a valid value.
func (cf *Config[T]) encode(value any) ([]byte, error) {
	data, err := marshal(value)
	if err != nil {
		return nil, invalid(err)
	}
	_, err = cf.decode(data)
	return data, err
}

func (cf *Config[T]) decode(data []byte) (T, error) {
	var value, none T
	err := json.Unmarshal(data, &value)
	// JSON Schema and the other languages take 50.0 for an integer, but package json does not.
	if _, mistyped := errors.AsType[*json.UnmarshalTypeError](err); mistyped {
		if plain := jsontext.Value(slices.Clone(data)); plain.Format(jsontext.CanonicalizeRawFloats(true)) == nil {
			value = none
			err = json.Unmarshal(plain, &value)
		}
	}
	if err == nil {
		err = cf.validate(value)
	}
	if err != nil {
		return none, invalid(err)
	}
	return value, nil
}
