// Package metric declares each of the server's metrics once, with its name, type and help text.
// Code refers to the declaration, so a misspelled or undescribed metric does not compile.
//
// To add a metric:
//
//  1. Declare it in catalog.go.
//  2. Increment a counter with counters.Inc, or write a gauge in server/server_metrics.go.
//  3. Make it change in TestMetrics, or list it there as constant.
package metric
