// Package patience stores in a context how long the client's calls retry while no server is
// available. Programs set that with client.WithRetryFor. Recipes retry without a limit where an
// operation must not be left half done.
package patience
