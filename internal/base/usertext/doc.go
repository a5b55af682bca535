// Package usertext parses text written by people: files from any editor, and numbers, sizes,
// durations and booleans from command lines, environment variables and configuration files. It
// accepts any input that has one obvious meaning. Otherwise it returns an error that quotes the
// input and says what is expected. The caller prefixes the error with the name of the setting.
//
// It also formats lists of servers for messages.
package usertext
