// Package usertext parses text as people type and save it: files from any editor, and numbers, sizes, times and switches from command
// lines, environment variables and configuration files. It accepts every text with one obvious meaning. For others it returns an error
// that shows the text and what is expected. The caller puts the name of the setting before it.
//
// It also formats lists of servers for messages.
package usertext
