package servicecmd

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/holdcmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

var (
	commentOption = parse.Setting("m", "comment", "TEXT", "comment to store with the version")
	ifZxidOption  = parse.Setting("", "if-zxid", "ZXID", "require that this transaction wrote the current value; 0 requires no value")
	schemaOption  = parse.Setting("", "schema", "FILE", "also replace the JSON Schema with FILE; {} removes it (not in the shell or a script)")
)

func ConfigVerb() *command.Verb {
	return &command.Verb{
		Name:              "config",
		TimeoutPerRequest: true, Group: "Coordination",
		Summary: "manage versioned JSON configuration",
		Details: `A relative NAME is resolved under /config.

  config set limits '{"rate": 100}' -m "for the sale"
  cox config get limits | jq .rate
  config history limits
  config rollback limits 7`,
		Subcommands: []*command.Verb{{
			Name: "get", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Options: []parse.Option{parse.Setting("v", "version", "VERSION", "read this version instead of the latest")},
			Summary: "print the value",
			Run:     holdcmd.Under(layout.ConfigRoot, configGet), ReadOnly: command.Always,
		}, {
			Name: "set", Args: "NAME [VALUE]", ArgsMin: 1, ArgsMax: 2, Paths: 1,
			Options: []parse.Option{commentOption, ifZxidOption, schemaOption, parse.DataFile},
			Summary: "store a JSON value as a new version",
			Details: `The last 50 versions are retained. Use - as VALUE to read standard input.
If the configuration has a schema, a value that does not match it is rejected.

  config set limits '{"rate": 100}' -m "for the sale"
  cox config set limits '{"rate": 100}' --schema limits.schema.json`,
			Run: holdcmd.Under(layout.ConfigRoot, configSet),
		}, {
			Name: "schema", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Summary: "print the JSON Schema",
			Run:     holdcmd.Under(layout.ConfigRoot, configSchema), ReadOnly: command.Always,
		}, {
			Name: "history", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Options: []parse.Option{parse.Users},
			Summary: "list the versions, newest first",
			Run:     holdcmd.Under(layout.ConfigRoot, configHistory), ReadOnly: command.Always,
		}, {
			Name: "rollback", Args: "NAME VERSION", ArgsMin: 2, ArgsMax: 2, Paths: 1,
			Options: []parse.Option{commentOption, ifZxidOption},
			Summary: "save an earlier value as a new version",
			Run:     holdcmd.Under(layout.ConfigRoot, configRollback),
		}, {
			Name: "watch", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Summary: "print the current value, and every update until Ctrl-C",
			Run:     holdcmd.Under(layout.ConfigRoot, configWatch),
		}, {
			Name: "list", Args: "[NAME]", ArgsMax: 1, Paths: 1,
			Summary: "list the configurations under /config, or under NAME",
			Run:     holdcmd.Under(layout.ConfigRoot, configList), ReadOnly: command.Always,
		}, {
			Name: "delete", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Options: []parse.Option{ifZxidOption},
			Summary: "remove a value, its history and its schema",
			Details: `Nested configurations stay: deleting pay does not affect pay/limits.`,
			Run:     holdcmd.Under(layout.ConfigRoot, configDelete),
		}},
	}
}

// configVersion renames the embedded type, whose own name would hide its Version field.
type configVersion = nodejson.Version

type ConfigRecord struct {
	configVersion
	action string
}

func newConfigRecord(path, action string, v recipes.Versioned[json.RawMessage]) *ConfigRecord {
	return &ConfigRecord{nodejson.NewVersion(path, &v), action}
}

func (r *ConfigRecord) PrintText(o *render.Output) {
	switch r.action {
	case "get":
		o.Printf("%s\n", string(r.Value))
	case "watch":
		o.Printf("version %d (zxid %s) = %s\n", r.Version, r.Zxid, string(r.Value))
	default:
		o.Printf("Set %s (version %d)\n", r.Path, r.Version)
	}
}

type ConfigHistoryRecord struct {
	Path     string          `json:"path"`     // the configuration's path
	Versions []*ConfigRecord `json:"versions"` // the retained versions

	users bool
}

func (r *ConfigHistoryRecord) PrintText(o *render.Output) {
	rows := [][]string{{"version", "time", "user", "session", "comment", "value"}}
	for _, v := range r.Versions {
		value := string(v.Value)
		if v.Error != "" {
			value = v.Error
		}
		at := time.UnixMilli(v.TimeMS).Format(time.DateTime)
		rows = append(rows, []string{strconv.FormatInt(v.Version, 10), at, v.User, v.By, v.Comment, value})
	}
	if user := slices.Index(rows[0], "user"); !r.users {
		for i := range rows {
			rows[i] = slices.Delete(rows[i], user, user+1)
		}
	}
	o.PrintTable("", rows)
}

func configOptions(c *command.Call) (options []recipes.ConfigSetOption, _ error) {
	z, guarded, err := c.Zxid(ifZxidOption.Long)
	if err != nil {
		return nil, err
	}
	if guarded {
		options = append(options, recipes.IfCurrent(z))
	}
	if c.Has("comment") {
		options = append(options, recipes.WithComment(c.Values["comment"]))
	}
	return options, nil
}

// A jsonConfig is a configuration whose values may be any JSON.
type jsonConfig = recipes.Config[json.RawMessage]

// withConfig calls use with the context of one request and the configuration at path.
func withConfig(c *command.Call, path string, use func(context.Context, *jsonConfig) error) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	return use(ctx, recipes.NewConfig[json.RawMessage](cl, path))
}

func configGet(c *command.Call, path string) error {
	version, chosen, err := c.Version()
	if err != nil {
		return err
	}
	// Reject -v -1 instead of treating it as "latest", because a user might expect it to mean the
	// previous version.
	if !chosen && c.Has("version") {
		return c.Misuse("-v takes a version from config history; omit it for the latest")
	}
	return withConfig(c, path, func(ctx context.Context, config *jsonConfig) error {
		var v recipes.Versioned[json.RawMessage]
		if chosen {
			v, err = config.At(ctx, version)
		} else {
			v, err = config.Get(ctx)
		}
		if err != nil {
			return err
		}
		return c.Print(newConfigRecord(path, "get", v))
	})
}

func configSet(c *command.Call, path string) error {
	options, err := configOptions(c)
	if err != nil {
		return err
	}
	data, ok, err := c.Data(1)
	switch {
	case err != nil:
		return err
	case !ok:
		return c.Misuse("config set: VALUE is missing")
	}
	value, err := parse.JSONValue(data)
	if err != nil {
		return &parse.UsageError{Text: "config set: the value is not JSON: " + err.Error()}
	}
	if c.Has(schemaOption.Long) {
		schema, err := readSchema(c)
		if err != nil {
			return err
		}
		options = append(options, recipes.WithSchema(schema))
	}
	return withConfig(c, path, func(ctx context.Context, config *jsonConfig) error {
		v, err := config.Set(ctx, value, options...)
		if err != nil {
			return err
		}
		return c.Print(newConfigRecord(path, "set", v))
	})
}

// readSchema returns the JSON in the file that --schema names. An empty file is an error, so that a
// failed generator cannot remove a schema.
func readSchema(c *command.Call) ([]byte, error) {
	if !c.Single() {
		return nil, c.Misuse("--schema is not available in the shell or in scripts")
	}
	name := c.Values[schemaOption.Long]
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := parse.ReadData(f, name)
	if err != nil {
		return nil, err
	}
	if data, err = parse.JSONValue(data); err != nil {
		return nil, &parse.UsageError{Text: "config set: " + name + " is not JSON: " + err.Error()}
	}
	return data, nil
}

type ConfigSchemaRecord struct {
	Path   string          `json:"path"`   // the configuration's path
	Schema json.RawMessage `json:"schema"` // its JSON Schema
}

func (r *ConfigSchemaRecord) PrintText(o *render.Output) { o.Printf("%s\n", string(r.Schema)) }

func configSchema(c *command.Call, path string) error {
	return withConfig(c, path, func(ctx context.Context, config *jsonConfig) error {
		switch schema, err := config.Schema(ctx); {
		case err != nil:
			return err
		case schema == nil:
			return fmt.Errorf("%w: %s has no schema; add one with config set --schema", client.ErrNoNode, path)
		case !json.Valid(schema):
			return fmt.Errorf("%w: the schema of %s is not JSON; replace it with config set --schema", recipes.ErrInvalid, path)
		default:
			return c.Print(&ConfigSchemaRecord{path, schema})
		}
	})
}

func configHistory(c *command.Call, path string) error {
	return withConfig(c, path, func(ctx context.Context, config *jsonConfig) error {
		versions, err := config.History(ctx)
		if err != nil {
			return err
		}
		r := &ConfigHistoryRecord{path, []*ConfigRecord{}, c.Out.Terminal || c.Has(parse.Users.Long)}
		for _, v := range versions {
			r.Versions = append(r.Versions, newConfigRecord(path, "history", v))
		}
		return c.Print(r)
	})
}

func configRollback(c *command.Call, path string) error {
	options, err := configOptions(c)
	if err != nil {
		return err
	}
	version, err := usertext.Int(c.Arg(1))
	if err != nil || version < 1 {
		return c.Misuse("config rollback takes the number of a version, as history lists them, not %q", c.Arg(1))
	}
	return withConfig(c, path, func(ctx context.Context, config *jsonConfig) error {
		v, err := config.Rollback(ctx, version, options...)
		if err != nil {
			return err
		}
		return c.Print(newConfigRecord(path, "rollback", v))
	})
}

func configDelete(c *command.Call, path string) error {
	options, err := configOptions(c)
	if err != nil {
		return err
	}
	return withConfig(c, path, func(ctx context.Context, config *jsonConfig) error {
		if err := config.Delete(ctx, options...); err != nil {
			return err
		}
		return c.Print(&render.DeletedRecord{Path: path})
	})
}

func configWatch(c *command.Call, path string) error {
	c.RenewSession()
	cl, err := c.Client()
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	w, err := recipes.NewConfig[json.RawMessage](cl, path).Watch(ctx)
	cancel()
	if err != nil {
		return err
	}
	defer w.Close()
	var shown client.Zxid
	check := checker(c, w)
	return follow(c, cl, "the watch", func() (<-chan struct{}, error) {
		v, changed := w.Value()
		if v.Version > 0 && v.Zxid != shown {
			shown = v.Zxid
			if err := c.Print(newConfigRecord(path, "watch", v)); err != nil {
				return nil, err
			}
		}
		return changed, check()
	})
}
