// Package jvm finds out how a running Java process was started. It only reads Linux's /proc and the
// files that the process names, which requires being root or the process's user.
package jvm
