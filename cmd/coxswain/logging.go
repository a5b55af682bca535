package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/mattn/go-isatty"
	"github.com/rs/zerolog"
)

const (
	// errorWait is how long logging an error waits for the line to be written. A panic may follow,
	// which would lose queued lines.
	errorWait = 100 * time.Millisecond
	// exitFlushWait is how long the process waits for the log to be written before exiting.
	exitFlushWait = time.Second
)

// logStyle is the format of the log.
type logStyle string

const (
	styleJSON  logStyle = "json"
	styleText  logStyle = "text"
	styleColor logStyle = "color"
)

// styleOf parses --log-format.
func styleOf(format string) (logStyle, error) {
	switch strings.ToLower(strings.TrimSpace(format)) {
	case "json":
		return styleJSON, nil
	case "text":
		return styleText, nil
	case "auto", "":
		if isatty.IsTerminal(os.Stderr.Fd()) {
			return styleColor, nil
		}
		return styleJSON, nil
	}
	return "", fmt.Errorf("want text, json or auto, not %q", format)
}

// to returns a writer that converts the JSON lines of zerolog to the style and writes them to out.
func (s logStyle) to(out io.Writer) io.Writer {
	if s == styleJSON {
		return out
	}
	return zerolog.ConsoleWriter{Out: out, TimeFormat: time.TimeOnly, NoColor: s != styleColor}
}

// levelOf parses --log-level.
func levelOf(text string) (zerolog.Level, error) {
	name := strings.ToLower(strings.TrimSpace(text))
	switch name {
	case "":
		return zerolog.InfoLevel, nil
	case "warning":
		return zerolog.WarnLevel, nil
	}
	level, err := zerolog.ParseLevel(name)
	if err != nil {
		return level, fmt.Errorf("want debug, info, warn or error, not %q", text)
	}
	return level, nil
}

// newLogger returns a logger that writes to out asynchronously. After an error it waits up to
// errorWait for the line to be written.
func newLogger(level zerolog.Level, style logStyle, out *logQueue) zerolog.Logger {
	out.setNotice(func(dropped int) []byte {
		var line bytes.Buffer
		log := zerolog.New(style.to(&line)).With().Timestamp().Logger()
		log.Warn().Int("lines", dropped).Msg("log lines dropped: the log was not read in time")
		return line.Bytes()
	})
	return zerolog.New(logWriter{style.to(out), out}).Level(level).With().Timestamp().Logger()
}

// logWriter is a zerolog.LevelWriter that flushes the queue after each line at error level or
// above.
type logWriter struct {
	io.Writer
	queue *logQueue
}

func (w logWriter) WriteLevel(level zerolog.Level, line []byte) (int, error) {
	n, err := w.Write(line)
	if level >= zerolog.ErrorLevel {
		w.queue.flush(errorWait)
	}
	return n, err
}
