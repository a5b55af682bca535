package main

import "time"

const (
	// sessionTimeout is that of all sessions, whoever's client: ours has it by default, and the death of a client is noticed
	// as soon everywhere. ZooKeeper takes it as a multiple of its ticks of 2 s.
	sessionTimeout = 10 * time.Second

	// dialMax is how long a client may take to have a session. A JVM that has just started needs a second for the first.
	dialMax = 20 * time.Second

	// readyMax is how long a cluster may take from the start of its processes until each server serves.
	readyMax = 60 * time.Second

	// askMax is how long one server has to answer when it is asked who leads. One that is stopped never answers.
	askMax = 500 * time.Millisecond

	// pollEvery is how often servers are asked that are waited for.
	pollEvery = 20 * time.Millisecond

	// deletesAtOnce is how many nodes one transaction removes where ZooKeeper's tree is cleared away: 500 paths are far below
	// its limit of 1 MiB for a request.
	deletesAtOnce = 500

	// stallMax bounds a heavy operation with its preparation, and stallAftermath is how long the bystander
	// continues after it.
	stallMax       = 5 * time.Minute
	stallAftermath = time.Second

	// valueBytes is the data of every node that is written.
	valueBytes = 100

	// warmClients put a cluster under each load in turn. A pass takes warmPass, or longer if that is less than warmLeast for a load.
	warmClients = 64
	warmPass    = 5 * time.Second
	warmLeast   = time.Second

	// warmSteady is what the CPU time of an operation must not fall below, as a part of that in the pass before, warmEnough times in a row:
	// a virtual machine compiles in stages, with pauses between them. warmPasses are made at most.
	warmSteady = 0.9
	warmEnough = 2
	warmPasses = 12
)

// tailSamples is how many requests a round needs for its 99th percentile to be repeatable.
const tailSamples = 10_000
