// Package retrylog reports failures that the client and its recipes retry without returning them.
package retrylog
