// Package latency records the minimum, average and maximum request durations that ZooKeeper's
// four-letter words report.
package latency
