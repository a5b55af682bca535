// Package nodepath splits, joins and compares znode paths.
//
// All functions expect absolute paths without a trailing slash, such as "/", "/a" and "/a/b", and
// do not validate them; znode.ValidatePath does that. The standard library's package path is
// unsuitable because it cleans "..", which is an error in a znode path.
package nodepath
