// Package scale measures how costs grow with the size of a job. Its tests bound the costs of the
// recipes at a small size, and "make scale" prints every cost at several sizes.
package scale
