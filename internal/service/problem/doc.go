// Package problem keeps the list of a server's current problems. Components report when a problem
// begins and ends, and the list logs both events.
package problem
