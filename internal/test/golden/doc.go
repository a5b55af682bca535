// Package golden checks that the programs open the files of every release, and behave like the
// latest one. It contains only tests, and needs neither git nor the releases.
//
// Each directory in testdata was recorded from one release, as far as it had the feature:
//
//	datadir.zip     a killed server with users, quotas and namespaces, a snapshot and a later log
//	cluster.backup  its backup; export.jsonl, node.json and state.txt describe the content
//	server-N.zip    three killed servers without a snapshot, with jobs in every state
//	jobs.backup     their backup; jobs.jsonl is their export, and jobs.json lists the jobs
//	standby.zip     a killed standby of their queues
//	rules.zip       a server with job keys, a schedule and key grants, killed during a large write
//	rules*          its backup, export and standby, and the IDs of its jobs
//
// Directories and backups are checked at the level to which a server raises them by itself, and
// again after a raise to the newest level and a restart.
//
// The latest release also has transcripts, which list commands and HTTP requests ("$ ..."), each
// followed by its result. Text must be equal after zxids, times and addresses are masked. JSON may
// gain fields, and its prose fields may change.
//
// # Recording
//
// Record with the released programs, never the current ones. Build coxswain, cox and this package's
// jobs/main.go in a checkout of the release, into one directory, and run:
//
//	go test ./internal/test/golden -run /RELEASE -args -golden.record DIR
//
// For a new release, first add it to releases, move cli.txt, http.txt and metrics.txt to its
// directory, and copy state.txt there. To add a case to a transcript, add its "$" line and record
// again. Recording never replaces the data files of a release.
package golden
