package main

import (
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

func configVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name: "config", Args: "get|set|history|rollback|watch|list|delete [NAME] [VALUE|VERSION]", ArgsMin: 1, ArgsMax: 3, Paths: 2,
			Options: []parse.Option{
				parse.Setting("v", "version", "VERSION", "get: read this version instead of the latest"),
				parse.Setting("m", "comment", "TEXT", "set, rollback: comment to store with the version"),
				parse.Setting("", "if-zxid", "ZXID", "set, rollback, delete: require that this transaction wrote the current value; 0 requires no value"),
				parse.DataFile,
				usersOption,
			},
		},
		timeoutPerRequest: true, actions: []string{"get", "set", "history", "rollback", "watch", "list", "delete"}, group: "Coordination",
		summary: "manage versioned JSON configuration",
		details: `set stores a JSON value and retains the last 50 versions; use - as VALUE to read standard input.
rollback saves an earlier value as a new version. history lists versions, newest first. watch prints
the current value and every update until Ctrl-C. A relative NAME is resolved under /config.

list shows the configurations under /config, or under NAME. delete removes a value and its history,
but keeps nested configurations: deleting pay does not affect pay/limits.

  config set limits '{"rate": 100}' -m "for the sale"
  cox config get limits | jq .rate
  config history limits
  config rollback limits 7`,
		run: runConfig, readOnly: actionIs("get", "history", "list"),
	}
}

// configVersion renames the embedded type, whose own name would hide its Version field.
type configVersion = nodejson.Version

type configRecord struct {
	configVersion
	action string
}

func newConfigRecord(path, action string, v recipes.Versioned[json.RawMessage]) *configRecord {
	return &configRecord{nodejson.NewVersion(path, &v), action}
}

func (r *configRecord) PrintText(o *render.Output) {
	switch r.action {
	case "get":
		o.Printf("%s\n", string(r.Value))
	case "watch":
		o.Printf("version %d (zxid %s) = %s\n", r.Version, r.Zxid, string(r.Value))
	default:
		o.Printf("Set %s (version %d)\n", r.Path, r.Version)
	}
}

type configHistoryRecord struct {
	Path     string          `json:"path"`     // the configuration's path
	Versions []*configRecord `json:"versions"` // the retained versions

	users bool
}

func (r *configHistoryRecord) PrintText(o *render.Output) {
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

func runConfig(c *call) error {
	action := c.Args[0]
	path, err := c.recipePath(layout.ConfigRoot)
	if err != nil {
		return err
	}
	if len(c.Args) > 2 && action != "set" && action != "rollback" {
		return c.Misuse("config %s takes a NAME only", parse.Escape(action))
	}
	options, err := c.configOptions(action)
	if err != nil {
		return err
	}
	switch action {
	case "get":
		return c.configGet(path)
	case "set":
		return c.configSet(path, options)
	case "history":
		return c.configHistory(path)
	case "rollback":
		return c.configRollback(path, options)
	case "watch":
		return c.configWatch(path)
	case "list":
		return c.configList(path)
	case "delete":
		return c.configDelete(path, options)
	}
	return c.Misuse("config subcommand must be get, set, history, rollback, watch, list or delete, not %q", action)
}

func (c *call) configOptions(action string) (options []recipes.ConfigSetOption, err error) {
	writes := action == "set" || action == "rollback"
	z, guarded, err := c.Zxid("if-zxid")
	switch {
	case err != nil:
		return nil, err
	case !writes && c.Has("comment"):
		return nil, c.Misuse("--comment applies only to config set and rollback")
	case !writes && action != "delete" && guarded:
		return nil, c.Misuse("--if-zxid applies only to config set, rollback and delete")
	case action != "history" && c.Has(usersOption.Long):
		return nil, c.Misuse("--users applies only to config history")
	case action != "get" && c.Has("version"):
		return nil, c.Misuse("-v applies only to config get")
	case action != "set" && c.Has(parse.DataFile.Long):
		return nil, c.Misuse("--data-file applies only to config set")
	}
	if guarded {
		options = append(options, recipes.IfCurrent(z))
	}
	if c.Has("comment") {
		options = append(options, recipes.WithComment(c.Values["comment"]))
	}
	return options, nil
}

// config returns the config at a path. Its values may be any JSON.
func (c *call) config(path string) (*recipes.Config[json.RawMessage], *client.Client, error) {
	cl, err := c.client()
	if err != nil {
		return nil, nil, err
	}
	return recipes.NewConfig[json.RawMessage](cl, path), cl, nil
}

func (c *call) configGet(path string) error {
	version, chosen, err := c.Version()
	if err != nil {
		return err
	}
	// Reject -v -1 instead of treating it as "latest", because a user might expect it to mean the
	// previous version.
	if !chosen && c.Has("version") {
		return c.Misuse("-v takes a version from config history; omit it for the latest")
	}
	config, _, err := c.config(path)
	if err != nil {
		return err
	}
	ctx, cancel := c.requestContext()
	defer cancel()
	var v recipes.Versioned[json.RawMessage]
	if chosen {
		v, err = config.At(ctx, version)
	} else {
		v, err = config.Get(ctx)
	}
	if err != nil {
		return err
	}
	return c.print(newConfigRecord(path, "get", v))
}

func (c *call) configSet(path string, options []recipes.ConfigSetOption) error {
	data, ok, err := c.data(2)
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
	config, _, err := c.config(path)
	if err != nil {
		return err
	}
	ctx, cancel := c.requestContext()
	defer cancel()
	v, err := config.Set(ctx, value, options...)
	if err != nil {
		return err
	}
	return c.print(newConfigRecord(path, "set", v))
}

func (c *call) configHistory(path string) error {
	config, _, err := c.config(path)
	if err != nil {
		return err
	}
	ctx, cancel := c.requestContext()
	defer cancel()
	versions, err := config.History(ctx)
	if err != nil {
		return err
	}
	r := &configHistoryRecord{path, []*configRecord{}, c.showsUsers()}
	for _, v := range versions {
		r.Versions = append(r.Versions, newConfigRecord(path, "history", v))
	}
	return c.print(r)
}

func (c *call) configRollback(path string, options []recipes.ConfigSetOption) error {
	version, err := usertext.Int(c.Arg(2))
	if err != nil || version < 1 {
		return c.Misuse("config rollback takes the number of a version, as history lists them, not %q", c.Arg(2))
	}
	config, _, err := c.config(path)
	if err != nil {
		return err
	}
	ctx, cancel := c.requestContext()
	defer cancel()
	v, err := config.Rollback(ctx, version, options...)
	if err != nil {
		return err
	}
	return c.print(newConfigRecord(path, "rollback", v))
}

func (c *call) configDelete(path string, options []recipes.ConfigSetOption) error {
	config, _, err := c.config(path)
	if err != nil {
		return err
	}
	ctx, cancel := c.requestContext()
	defer cancel()
	if err := config.Delete(ctx, options...); err != nil {
		return err
	}
	return c.print(&deletedRecord{path})
}

func (c *call) configWatch(path string) error {
	c.shell.renew = c.shell.mode == oneShot
	config, cl, err := c.config(path)
	if err != nil {
		return err
	}
	ctx, cancel := c.requestContext()
	w, err := config.Watch(ctx)
	cancel()
	if err != nil {
		return err
	}
	defer w.Close()
	var shown client.Zxid
	reported := ""
	return c.follow(cl, "the watch", func() (<-chan struct{}, error) {
		v, changed := w.Value()
		err := w.Err()
		select {
		case <-w.Done():
			// Call Err again, because err may have been read before the watch ended.
			return nil, w.Err()
		default:
		}
		if v.Version > 0 && v.Zxid != shown {
			shown = v.Zxid
			if err := c.print(newConfigRecord(path, "watch", v)); err != nil {
				return nil, err
			}
		}
		if err == nil {
			reported = ""
		} else if text := err.Error(); text != reported && !errors.Is(err, recipes.ErrNoVersion) {
			reported = text
			c.out.Note("%s", text)
		}
		return changed, nil
	})
}
