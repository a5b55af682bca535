// Package statuscmd defines the verbs status, sessions, kill-session and version.
package statuscmd
