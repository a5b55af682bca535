// Package servicecmd defines the verbs service, group and config.
package servicecmd
