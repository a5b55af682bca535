// Package command is the base of cox. It runs a single command, a script or the interactive shell,
// owns the session, describes failures, and derives help, completion and the reference from the
// table of verbs.
//
// Other packages define a [Verb], whose Run function receives a [Call]. That is their only access
// to the shell. The verbs that control the shell itself, such as connect and history, are
// [Builtin].
package command
