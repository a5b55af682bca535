// Package namespace resolves the namespace that a cox command or an HTTP request selects.
//
// A command resolves paths through the client view that [Scope.Enter] returns. For things that have
// no path, such as sessions and roles, it uses the other methods of [Scope]. A command that can do
// neither must fail if a namespace is selected.
package namespace
