// Package kubernetes keeps a cluster's membership and pods in step with the StatefulSet of
// deploy/chart. The only input is the StatefulSet itself, so Helm, kubectl and GitOps tools all get
// the same protection. The package stores only one thing in Kubernetes: a flag that the cluster has
// been formed.
//
//	Set.Prepare    each server, at startup   picks the ID, and whether to bootstrap or join
//	Pod.Reconcile  the leader                adds and removes members to match the replica count
//	Pod.DelayStop  each server, on SIGTERM   keeps a surplus voter running until it is removed
//	Rollout        a separate pod            replaces outdated pods one at a time
//
// On a scale-down, Kubernetes deletes all surplus pods at once, whatever the state of the others,
// and its rolling update of parallel pods ignores failures at lower ordinals. DelayStop and Rollout
// exist to keep both behaviors from breaking the quorum. Their decisions are pure functions, which
// TestModel checks.
//
// A server with data starts and serves without the API server. The package makes so few kinds of
// API request that it uses no client library.
//
// Rollout replaces the leader last, and each pod only after all servers have been healthy for 10
// seconds. It uses the eviction API, so it cannot collide with a node drain.
//
// A pod that starts on the volume of a removed server renames the old data directory to
// coxswain.removed, replacing any earlier one, and joins under a new ID.
package kubernetes
