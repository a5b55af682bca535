package loglines

import (
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4/logger"
	"github.com/rs/zerolog"
)

// process receives all of Dragonboat's log lines in this process.
var process = newReceiver()

// Attach sends Dragonboat's lines to log until the returned function is called.
func Attach(log zerolog.Logger) (detach func()) {
	process.install.Do(func() {
		logger.SetLoggerFactory(func(pkg string) logger.ILogger { return newPackageLogger(process, pkg) })
	})
	return process.attach(log)
}

// ExitOnPanic makes a panic on one of Dragonboat's own goroutines call exit with the cause and the
// remedy. Nothing can recover such a panic, and its stack trace would bury the remedy. ExitOnPanic must be
// called before a log is opened.
func ExitOnPanic(exit func(error)) { process.exit = exit }

// receiver passes log lines to the most recently attached logger.
type receiver struct {
	install sync.Once
	exit    func(error) // see ExitOnPanic

	mu       sync.Mutex
	attached []*zerolog.Logger
	limiters map[string]*Limiter // keyed by package and format string, of which there are few
}

func newReceiver() *receiver { return &receiver{limiters: make(map[string]*Limiter)} }

func (r *receiver) attach(log zerolog.Logger) (detach func()) {
	entry := &log
	r.mu.Lock()
	r.attached = append(r.attached, entry)
	r.mu.Unlock()
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.attached = slices.DeleteFunc(r.attached, func(l *zerolog.Logger) bool { return l == entry })
	}
}

// current returns the logger to write to, nil if none is attached.
func (r *receiver) current() *zerolog.Logger {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.attached) == 0 {
		return nil
	}
	return r.attached[len(r.attached)-1]
}

func (r *receiver) limiter(kind string) *Limiter {
	r.mu.Lock()
	defer r.mu.Unlock()
	l := r.limiters[kind]
	if l == nil {
		l = new(Limiter)
		r.limiters[kind] = l
	}
	return l
}

// packageLogger is the logger of one of Dragonboat's packages.
type packageLogger struct {
	receiver *receiver
	pkg      string
	limited  bool // rate-limit its warnings, which repeat for every lost message
}

func newPackageLogger(r *receiver, pkg string) *packageLogger {
	return &packageLogger{receiver: r, pkg: pkg, limited: pkg == "transport"}
}

// SetLevel does nothing, because the attached logger's level filters the lines.
func (l *packageLogger) SetLevel(logger.LogLevel) {}

// Debugf drops the line, because Dragonboat would log one for every Raft message.
func (l *packageLogger) Debugf(string, ...any) {}

// Infof logs at debug level, because these lines describe Dragonboat's internals.
func (l *packageLogger) Infof(format string, args ...any) { l.write(zerolog.DebugLevel, format, args) }

// Warningf logs a warning, or a debug line if the message needs no operator attention.
func (l *packageLogger) Warningf(format string, args ...any) { l.write(l.level(format), format, args) }

// Errorf logs at most a warning. Dragonboat's errors, such as an unreachable peer, are routine in a
// cluster.
func (l *packageLogger) Errorf(format string, args ...any) { l.write(l.level(format), format, args) }

// level is the level for a warning or an error of Dragonboat.
func (l *packageLogger) level(format string) zerolog.Level {
	starts := func(with string) bool { return strings.HasPrefix(format, with) }
	if l.pkg == "raft" || l.pkg == "transport" && !slices.ContainsFunc(transportFaults, starts) || slices.ContainsFunc(harmless, starts) {
		return zerolog.DebugLevel
	}
	return zerolog.WarnLevel
}

// transportFaults are Dragonboat's transport messages that indicate misconfiguration or a corrupt
// file.
var transportFaults = []string{
	"deployment id does not match", "binary compatibility version not match", "invalid did or binver",
	"failed to get snapshot chunks", "dropped an invalid snapshot",
}

// harmless lists the prefixes of other Dragonboat warnings that need no action.
var harmless = []string{
	"mutual TLS disabled",                   // about Dragonboat's unused transport
	"ElectionRTT is not a magnitude larger", // intentional; see package consensus
	"%s had %d LocalTick msgs in one batch", // the process got no CPU for some ticks
	"%s rej out-of-order ConfChange",        // a membership change that is retried, or was a no-op
	"dropped an incoming message",           // Raft sends it again
}

// Panicf logs an error with a remedy and panics. Dragonboat relies on it not returning.
//
// The exception is the address registry, which panics when a member appears with a second address.
// Logs from earlier releases may spell one address in two ways, and the registry correctly keeps
// the first.
func (l *packageLogger) Panicf(format string, args ...any) {
	if l.pkg == "registry" && strings.HasPrefix(format, "inconsistent target") {
		l.write(zerolog.DebugLevel, format, args)
		return
	}
	text, stack := fmt.Sprintf(format, args...), string(debug.Stack())
	if log := l.receiver.current(); log != nil {
		log.Error().Str("from", "dragonboat/"+l.pkg).Str("stack", stack).Msg("fatal log error, exiting: " + remedy(text) + ": " + text)
	}
	if exit := l.receiver.exit; exit != nil && strings.Contains(stack, "\ncreated by github.com/lni/") {
		cause, _, _ := strings.Cut(text, "\n")
		exit(fmt.Errorf("the Raft log cannot be used: %s: %s", cause, remedy(text)))
	}
	panic(text)
}

const replaceServer = "remove this server from the cluster and add a new one with an id that was never used"

// CheckDisk is the remedy for a failure to read or write a log file.
const CheckDisk = "check the disk of the data directory before starting it again; if it is then refused, or stops in the same way, " + replaceServer

// restoreSoleServer is appended to the advice for every panic, because the logger cannot tell
// whether the cluster has other servers.
const restoreSoleServer = "; if it is the cluster's only server, restore a backup with coxswain restore --replace instead"

// remedy returns advice for a Dragonboat panic.
func remedy(text string) string {
	if strings.Contains(text, "invalid commitTo") {
		return "this server has acknowledged entries that are not in its log any more, because the end of the log was lost or the data " +
			"directory is an old copy: do not start it again, " + replaceServer + restoreSoleServer
	}
	return CheckDisk + restoreSoleServer
}

func (l *packageLogger) write(level zerolog.Level, format string, args []any) {
	log := l.receiver.current()
	if log == nil || log.GetLevel() > level || zerolog.GlobalLevel() > level {
		return
	}
	suppressed := 0
	if l.limited && level == zerolog.WarnLevel {
		var ok bool
		ok, suppressed = l.receiver.limiter(l.pkg + format).Allow(time.Now())
		if !ok {
			return
		}
	}
	event := log.WithLevel(level).Str("from", "dragonboat/"+l.pkg)
	if suppressed > 0 {
		event = event.Int("suppressed", suppressed)
	}
	event.Msgf(format, args...)
}
