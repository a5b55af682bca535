// Package tenant shares one server among its tenants.
//
// [Scheduler] keeps deep write pipelines from delaying other writers. [Accounts] holds the
// server-local limits and measurements of each namespace. [EffectOf] decides which writes are
// exempt from limits. Nothing here is replicated, and callers supply the time.
package tenant
