package contract

// features is the client contract. TestClients runs each scenario in each language, including the
// declared differences, and TestFeatureTable -update copies the table into docs/clients.md.
//
// To add a scenario, add a row. If it needs a new command, add a case to each file in programs.
var features = []feature{
	{
		name: "namespace", text: "`COX_NAMESPACE` selects the namespace",
		run: writeWith(), want: "in the namespace",
	},
	{
		name: "namespace-suffix", text: "A suffix on `COXSWAIN_SERVERS` selects the namespace",
		run: writeWith("COX_NAMESPACE=", "COXSWAIN_SERVERS=$COXSWAIN_SERVERS/namespaces/pay"), want: "in the namespace",
	},
	{
		name: "namespace-alias", text: "`COXSWAIN_NAMESPACE` alone selects the namespace",
		run: writeWith("COX_NAMESPACE=", "COXSWAIN_NAMESPACE=pay"), want: "in the namespace",
		differ: []difference{{in(goClient, cox), "refused, naming COX_NAMESPACE",
			"Go and `cox` refuse to work outside that namespace, because obeying the variable would move existing programs away from their data. Set `COX_NAMESPACE`."}},
	},
	{
		name: "namespace-both", text: "`COXSWAIN_NAMESPACE` may repeat `COX_NAMESPACE`",
		run: writeWith("COXSWAIN_NAMESPACE=pay"), want: "in the namespace",
	},
	{
		name: "namespace-option", text: "The namespace option overrides `COXSWAIN_NAMESPACE`",
		run: writeWith("COX_NAMESPACE=", "COXSWAIN_NAMESPACE=ads", "NAMESPACE=pay"), want: "in the namespace",
	},
	{
		name: "credential-aliases", text: "A credential's variable may start with `COXSWAIN_`",
		run:  writeWith("COXSWAIN_CA=$COX_CA", "COXSWAIN_TOKEN_FILE=$COX_TOKEN_FILE", "COX_CA=", "COX_TOKEN_FILE="),
		want: "in the namespace",
	},
	{
		name: "credential-conflict", text: "If a credential has both spellings, `COX_` wins",
		run: writeWith("COXSWAIN_TOKEN_FILE=$CONFINED"), want: "in the namespace",
		differ: []difference{{in(blocking, asyncio, typeScript), "refused",
			"`COXSWAIN_` wins. Changing either order would give existing programs another identity, so set only one spelling."}},
	},
	{
		name: "child", text: "A program that `cox` runs inherits its login and namespace",
		run: childInherits, want: "in the namespace",
	},
	{
		name: "child-override", text: "That program can be given another login",
		run: childOverrides, want: "refused",
	},

	{
		name: "relative-names", text: "The lock `a` is `/locks/a`, and likewise for other recipes",
		run: usesPaths("$N", "/KIND/$N"), want: "all found",
	},
	{
		name: "absolute-names", text: "A name that starts with `/` is a path",
		run: usesPaths("/$N/KIND", "/$N/KIND"), want: "all found",
	},
	{
		name: "nested-limiters", text: "The limiters `a` and `a/b` are independent",
		run: nestedLimiters, want: "ok ok ok error ok error",
	},
	{
		name: "foreign-limiter", text: "A limiter never overwrites another kind of node",
		run: limiterOnConfiguration, want: "error error unchanged",
	},

	{
		name: "abandoned-write", text: "A cancelled write is not sent again",
		run: abandonedWrite, want: "not applied",
	},
	{
		name: "cancelled-hold", text: "Cancelled work releases its lock",
		run: cancelledHold, want: "released",
	},
	{
		name: "signal", text: "Closing after a signal removes an instance at once",
		run: closeAfterSignal, want: "removed",
	},

	{
		name: "expiry-idle", text: "An idle client outlives its session",
		run: expiryWhileIdle, want: "holding",
		differ: []difference{{in(cox), "", sessionPerCommand}},
	},
	{
		name: "expiry-locked", text: "An expiry interrupts the work under a lock",
		run: expiryWhileLocked, want: "ended error",
	},
	{
		name: "expiry-locked-write", text: "The client keeps working after an expiry under a lock",
		run: writeAfterLostLock, want: "ok",
		differ: []difference{
			{in(goClient), "error", "The client terminates, so that unguarded writes keep failing. Set [`Renew`](go-client.md#sessions) to continue."},
			{in(cox), "", sessionPerCommand},
		},
	},
	{
		name: "expiry-registered", text: "A service instance returns after an expiry",
		run: expiryWhileRegistered, want: "registered",
	},
	{
		name: "expiry-instance-taken", text: "An instance whose ID was taken meanwhile waits for it",
		run: instanceTaken, want: "registered",
	},
	{
		name: "expiry-node-taken", text: "A client whose registered node was taken meanwhile stops writing",
		run: nodeTaken, want: "error",
		differ: []difference{{in(blocking, asyncio, typeScript, cox), "", "Only Go has `Client.Register`. Use a lock."}},
	},
	{
		name: "expiry-working", text: "A worker outlives its session, and repeats the interrupted job",
		run: expiryWhileWorking, want: "job slow 2",
	},
	{
		name: "handlers-together", text: "Handlers that resume together and then compute in their own task keep their jobs",
		run: handlersTogether, want: "done",
		differ: []difference{{in(typeScript), "failed",
			"Node cannot renew the session between handlers, so their [times add up](typescript.md#locks-and-elections). Compute in worker threads."}},
	},

	{
		name: "job-lookup", text: "A worker reports progress and a result, and a lookup returns them",
		run: jobLookup, want: "finished done, claimed half",
	},
	{
		name: "job-unknown", text: "A job without a record is unknown, which ends a wait",
		run: unknownJob, want: "unknown",
	},
	{
		name: "job-abort", text: "Aborting a job stops its handler, and the worker continues",
		run: abortedJob, want: "cancelled, finished done",
	},
	{
		name: "job-timeout", text: "A handler's timeout fails its attempt",
		run: jobTimeout, want: "failed: the handler timed out after 0.1s",
	},
	{
		name: "job-duplicate", text: "Adding a job tells whether its key made it a duplicate",
		run: duplicateJob, want: "Queued, Already queued",
	},
	{
		name: "config-last-valid", text: "A running and a new configuration watch agree on the last valid value",
		run: lastValidValue, want: "old new new",
	},
	{
		name: "config-schema", text: "A schema rejects a value, and the error names the field and the rule",
		run: schemaRejection, want: "error unchanged",
	},
	{
		name: "config-rollback", text: "A rollback adds a version to the history",
		run: rollback, want: "3 old, 2 new, 1 old",
	},
	{
		name: "partitions", text: "A partition moves to another member only after its work has ended",
		run: partitionHandover, want: "ended",
		differ: []difference{{in(blocking, cox), "", "Each partition would need a thread or a process. Use asyncio."}},
	},

	{
		name: "unreadable-cache", text: "A cache catches up after a node was unreadable",
		run: unreadableCache, want: "new",
		differ: []difference{{in(cox), "", noCache}},
	},
	{
		name: "unreadable-cache-read", text: "Reading a cache fails while a node is unreadable",
		run: readRejectedCache, want: "rejected",
		differ: []difference{
			{in(goClient), "value old; rejected", "`View` cannot fail, so it returns the last view, and `Err` reports the rejection."},
			{in(cox), "", noCache},
		},
	},
	{
		name: "unreadable-service", text: "Discovery catches up after its service was unreadable",
		run: unreadableService, want: "new",
	},
	{
		name: "unreadable-config", text: "A configuration watch catches up after it was unreadable",
		run: unreadableConfig, want: "new",
	},
	{
		name: "reconnect-service", text: "Discovery catches up after it was rejected on reconnecting",
		run: duringOutage(unreadableService), want: "new",
	},
	{
		name: "reconnect-config", text: "A configuration watch catches up after it was rejected on reconnecting",
		run: duringOutage(unreadableConfig), want: "new",
	},
}

const (
	sessionPerCommand = "Each command has a session of its own."
	noCache           = "`cox` has no cache."
)

func in(languages ...language) []language { return languages }
