// Package batchdelete deletes subtrees that are too large for one transaction.
package batchdelete
