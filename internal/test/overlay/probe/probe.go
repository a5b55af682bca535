// Package probe receives the calls that a deterministic build adds to rare branches of the product.
// See package overlay.
package probe

// Reached is called with the name of a situation. A simulation sets it before it starts servers.
var Reached = func(situation string) {}
