// Package releases builds earlier releases from the git history, for tests that run them.
//
// Sources and binaries are kept in coxswain-releases in the user's cache directory. A test is
// skipped under -short, and in a clone without the history unless -upgrade.required is set.
package releases
