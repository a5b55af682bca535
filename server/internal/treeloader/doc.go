// Package treeloader builds a tree concurrently with the decoding of its snapshot.
package treeloader
