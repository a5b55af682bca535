package parse

// Option is an option of a command. Short names are those of zkCli.
type Option struct {
	Short string // without the "-"; may be empty
	Long  string // without the "--"; also the key of its value
	Value string // placeholder for the value in usage text; empty for a flag
	Help  string

	Choices []string // values offered by completion; nil if they are not a fixed set

	Default, Env string // default value and environment variable; global options only
}

// isNamed reports whether name is the option's "--long" or "-s".
func (o Option) isNamed(name string) bool {
	return o.Short != "" && name == "-"+o.Short || name == "--"+o.Long
}

// WithDefault returns o with a default value.
func (o Option) WithDefault(value string) Option {
	o.Default, o.Help = value, o.Help+" (default "+value+")"
	return o
}

// WithEnv returns o with an environment variable that also sets it.
func (o Option) WithEnv(name string) Option {
	o.Env, o.Help = name, o.Help+" [$"+name+"]"
	return o
}

// Flag returns an option without a value.
func Flag(short, long, help string) Option { return Option{Short: short, Long: long, Help: help} }

// Setting returns an option that takes a value.
func Setting(short, long, value, help string) Option {
	return Option{Short: short, Long: long, Value: value, Help: help}
}

// Choice returns an option that takes one of a few values.
func Choice(short, long, value, help string, choices ...string) Option {
	return Option{Short: short, Long: long, Value: value, Help: help, Choices: choices}
}

// Options of all commands.
var (
	JSON    = Flag("", "json", "print JSON, one object per line")
	Timeout = Setting("", "timeout", "DURATION", "timeout for this command, such as 500ms or 1m")
)

// Options that several commands have.
var (
	AsOf  = Setting("", "as-of", "ZXID", "read as of this transaction; servers retain about ten minutes of history")
	By    = Setting("", "by", "NUMBER", "add this number, which may be negative (default 1)")
	Stat  = Flag("s", "stat", "also print the stat")
	Watch = Flag("w", "watch", "set a one-shot watch; a single command waits until it fires or an explicit --timeout expires")
	// Users is off by default unless stdout is a terminal, because scripts depend on the other
	// columns.
	Users    = Flag("", "users", "add a user column (default on a terminal)")
	DataFile = Setting("", "data-file", "FILE", "read the data from FILE (not in the shell or a script)")
)

var (
	level = Choice("", "level", "LEVEL", "linearizable (default) reads the latest data; session reads this server's copy, which"+
		" may lag; stale reads any server's copy, even without a quorum", "linearizable", "session", "stale")
	atLeast = Setting("", "at-least", "ZXID", "wait until the server has applied transaction ZXID")
	version = Setting("v", "version", "VERSION", "only if the node's data version is VERSION")
	ifCzxid = Setting("", "if-czxid", "ZXID", "only if this transaction created the node")
	ifMzxid = Setting("", "if-mzxid", "ZXID", "only if this transaction last set the node's data")
	ifData  = Setting("", "if-data", "DATA", "only if the node's data matches exactly")
)

// Freshness lists the options that select a read's consistency; see [Command.Level].
var Freshness = []Option{level, atLeast}

// Guards lists the options that make a write conditional; see [Command.Guard].
var Guards = []Option{version, ifCzxid, ifMzxid, ifData}
