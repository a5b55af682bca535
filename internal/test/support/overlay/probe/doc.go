// Package probe receives the calls that a deterministic build adds to rare branches of the product.
// See package overlay.
package probe
