package parse

import (
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// Command is a command's arguments and options as they were given.
type Command struct {
	Args    []string
	Values  map[string]string // option values, keyed by long name
	Program []string          // what follows "--", if the syntax has a program; nil if there is none

	syntax *Syntax
}

// Misuse returns a [*UsageError] that shows the command's usage.
func (c *Command) Misuse(format string, args ...any) error { return c.syntax.Misuse(format, args...) }

// Name returns the command's name, such as "get" or "queue put".
func (c *Command) Name() string { return c.syntax.Name }

// Has reports whether the option with this long name was given.
func (c *Command) Has(long string) bool {
	_, ok := c.Values[long]
	return ok
}

// Arg returns argument i, or "" if it was not given.
func (c *Command) Arg(i int) string {
	if i < len(c.Args) {
		return c.Args[i]
	}
	return ""
}

// Number returns the value of the integer option named long, which must be between 1 and most. If
// the option is absent, Number returns the otherwise argument.
func (c *Command) Number(long string, most, otherwise int) (int, error) {
	text, ok := c.Values[long]
	if !ok {
		return otherwise, nil
	}
	n, err := usertext.Uint(text)
	if err != nil || n < 1 || n > uint64(most) {
		name := "--" + long
		if i := slices.IndexFunc(c.syntax.Options, func(o Option) bool { return o.Long == long && o.Short != "" }); i >= 0 {
			name = "-" + c.syntax.Options[i].Short
		}
		return 0, c.Misuse("%s takes a number from 1 to %d, not %q", name, most, text)
	}
	return int(n), nil
}

// Increment returns the value of the --by option, or 1 if it is absent.
func (c *Command) Increment() (int64, error) {
	text, ok := c.Values[By.Long]
	if !ok {
		return 1, nil
	}
	by, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0, c.Misuse("--by takes a whole number such as 5 or -5, not %q", text)
	}
	return by, nil
}

// Version returns the value of -v. The boolean is false if -v is absent or is -1, which means any
// version.
func (c *Command) Version() (int64, bool, error) {
	text, ok := c.Values[version.Long]
	if !ok || text == anyVersion {
		return 0, false, nil
	}
	n, err := usertext.Uint(text)
	if err != nil || n > math.MaxInt64 {
		return 0, false, c.Misuse("-v takes a non-negative number, not %q; omit it to accept any version", text)
	}
	return int64(n), true, nil
}

// Zxid parses the option named long as a zxid, and reports whether the option was given.
func (c *Command) Zxid(long string) (client.Zxid, bool, error) {
	text, ok := c.Values[long]
	if !ok {
		return 0, false, nil
	}
	n, err := usertext.Uint(text)
	if err != nil && strings.Contains(text, ":") {
		return 0, false, c.Misuse("--%s takes a zxid, not a time; cox watch -r --since 0 --times PATH lists recent changes with both", long)
	}
	if err != nil {
		return 0, false, c.Misuse("--%s takes a zxid such as 0x1f, not %q", long, text)
	}
	return client.Zxid(n), true, nil
}

// Duration parses a duration option, which must have a unit, and reports whether it was given.
func (c *Command) Duration(long string) (time.Duration, bool, error) {
	text, ok := c.Values[long]
	if !ok {
		return 0, false, nil
	}
	d, err := durationWithUnit(text)
	if err != nil {
		return 0, false, c.Misuse("--%s: %v", long, err)
	}
	return d, true, nil
}

// Guard returns the write preconditions that the [Guards] options select.
func (c *Command) Guard() ([]client.WriteOption, error) {
	var all []client.WriteOption
	expected, ok, err := c.Version()
	if err != nil {
		return nil, err
	}
	if ok {
		all = append(all, client.IfVersion(expected))
	}
	for _, condition := range []struct {
		option Option
		of     func(client.Zxid) client.WriteOption
	}{{ifCzxid, client.IfCzxid}, {ifMzxid, client.IfMzxid}} {
		z, ok, err := c.Zxid(condition.option.Long)
		if err != nil {
			return nil, err
		}
		if ok {
			all = append(all, condition.of(z))
		}
	}
	if c.Has(ifData.Long) {
		all = append(all, client.IfData([]byte(c.Values[ifData.Long])))
	}
	return all, nil
}

// Level returns the read options that the [Freshness] options select.
func (c *Command) Level() ([]client.ReadOption, error) {
	z, ok, err := c.Zxid(atLeast.Long)
	switch text := strings.ToLower(c.Values[level.Long]); {
	case err != nil:
		return nil, err
	case ok && c.Has(level.Long):
		return nil, c.Misuse("--at-least cannot be used with --level")
	case ok:
		return []client.ReadOption{client.AtLeast(z)}, nil
	case !c.Has(level.Long):
		return nil, nil
	case text == "session":
		return []client.ReadOption{client.AtLevel(client.Session)}, nil
	case text == "linearizable":
		return []client.ReadOption{client.AtLevel(client.Linearizable)}, nil
	case text == "stale":
		return []client.ReadOption{client.AtLevel(client.Stale)}, nil
	default:
		return nil, c.Misuse("--level must be linearizable, session or stale, not %q", text)
	}
}

// ReadStale makes a read command use --level stale, unless it needs a session or its options select
// another level.
func (c *Command) ReadStale() {
	if c.PlainRead() && c.syntax.Name != "getEphemerals" && !c.Has(level.Long) && !c.Has(atLeast.Long) {
		c.SetStale()
	}
}

// PlainRead reports whether the command accepts the [Freshness] options, and sets no watch.
func (c *Command) PlainRead() bool {
	return slices.ContainsFunc(c.syntax.Options, func(o Option) bool { return o.Long == level.Long }) && !c.Has(Watch.Long)
}

// SetStale makes the command read at level stale.
func (c *Command) SetStale() { c.Values[level.Long] = "stale" }

// Stale reports whether the command reads with --level stale. Such reads use a separate client.
func (c *Command) Stale() bool { return strings.EqualFold(c.Values[level.Long], "stale") }

// PathOf resolves a NAME argument. A name without a leading slash is relative to parent.
func (c *Command) PathOf(name, parent string) (string, error) {
	full := layout.PathOf(parent, name)
	if full == "/" || path.Clean(full) != full {
		return "", c.Misuse("NAME is a path such as /app/x, or x for %s/x, not %q", parent, name)
	}
	return full, nil
}
