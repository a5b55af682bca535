// Package golden checks that the programs still behave like each release and open its files. It
// contains only tests, and needs neither git nor the releases.
//
// Each directory in testdata was recorded from one release. A transcript lists commands and HTTP
// requests ("$ ..."), each followed by its result. Text must be equal after zxids, times and
// addresses are masked. JSON may gain fields, and its prose fields may change.
//
// To add a case, add its "$" line and record again with the released programs, never the current
// ones:
//
//	go test ./internal/test/golden -run /RELEASE -args -golden.record DIR
package golden
