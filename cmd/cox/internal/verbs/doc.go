// Package verbs holds the table of cox's commands, which joins the packages that define them.
package verbs
