// Package namespace resolves the namespace that a cox command or an HTTP request selects.
//
// Paths are resolved by the client view that [Scope.Enter] returns. [Scope] also covers what has no
// path, such as sessions and roles. A command that can use neither must reject the namespace.
package namespace
