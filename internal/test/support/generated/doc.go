// Package generated keeps files that derive from the code up to date. A test computes the content,
// and either compares it with the file or, when run with -update, writes it.
package generated
