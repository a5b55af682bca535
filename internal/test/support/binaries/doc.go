// Package binaries builds this module's commands for tests.
//
// go test reuses a result until the test executable changes, or a file that the test process looked
// at. It does not see what a child process reads, such as the compiler. Each build therefore also
// stats the command's sources and the calling package's testdata directory; [Track] does the same
// for other files. Only accesses during [testing.M.Run] count, so TestMain must use [Prebuild].
package binaries
