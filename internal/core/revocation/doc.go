// Package revocation compares the records of users and roles, so that a standby can accept a revocation
// and its mirror can preserve it, and so that a restore does not undo one.
//
// A revocation is the name of a removed right, such as "user web", "user web token ci" or
// "role app w /app". A token keeps its name when it is rotated. The names are part of feature level 13.
package revocation
