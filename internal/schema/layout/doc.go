// Package layout defines how recipes are stored in the tree: root paths, node names and records.
// The recipes, the gateways, cox and the server share it. Released clients depend on these names
// and formats, so they can be extended but not changed.
package layout
