// Package accesscmd defines the verbs for users, roles, ACLs, quotas and namespaces.
package accesscmd
