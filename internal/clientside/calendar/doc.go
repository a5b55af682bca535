// Package calendar finds the due times of a cron expression in a time zone.
//
// Cron libraries repeat a daily time when the clocks go back, and skip it when they go forward. The
// library therefore sees only wall times, written as UTC, and this package maps them to instants:
//
//	Hour field   Repeated wall time   Skipped wall time
//	every hour   runs twice           does not run
//	any other    runs the first time  runs at the end of the gap
package calendar
