// Package planted tests the tests: it plants bugs in the product, one at a time, and demands that a test suite finds each.
//
//	Bugs ── edits of the source, by overlay; no file is changed ──▶ go test of one suite ──▶ must fail, for the right reason
//
// Each bug is one that an engineer could make and a reviewer could miss. It breaks a promise of the project and compiles.
//
// # Invariants
//
//   - The product contains no code for this. A bug replaces text when the compiler reads the file, so no flag, tag or variable of a
//     released binary can enable it.
//   - Every edit must match its text exactly once, and the result must parse. A test that always runs checks this, so the bugs keep
//     up with the code.
//   - The suite must fail within five minutes, and its output must contain the words that belong to the bug. A compile error does
//     not count.
//   - Without the bug the same suite passes, which the ordinary tests show.
//
// A run takes minutes per bug, so it needs the build tag "planted": make suite NAME=planted. To try
// a bug that is not in the set against the seeds that CI simulates, run make suite
// NAME=planted-patch PATCH=bug.diff. That passes if a seed fails, and prints the first violation.
//
// # What it does not do
//
// It does not mutate every line, and says nothing about code that no bug stands for.
package planted
