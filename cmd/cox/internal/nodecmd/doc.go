// Package nodecmd defines the verbs that read and write nodes and subtrees, and the transactions
// multi and txn.
package nodecmd
