// Package decoy checks that a command or request stays in its namespace.
//
// A [Cluster] has the same nodes and recipes twice: in the namespace, where their names and values
// contain [Inside], and at the root, where they contain [Outside]. Whatever ignores the namespace
// reveals or changes the second set.
package decoy
