// Package links finds the failing network links between members, by comparing which peers each of
// them reaches.
package links
