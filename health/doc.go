// Package health describes the health of a cluster: the state of each server and any problems, with
// their start times and remedies.
//
// Servers detect the problems (see package internal/service/problem). The same list appears in cox
// status, in the log, and on the admin port in /readyz, /status and the coxswain_problem metric.
package health
