package run

import "time"

const (
	// sameRequestMax is the interval within which several signals count as one termination request.
	// Duplicates are common: timeout(1) signals cox and then its process group, and when a terminal
	// closes, both the kernel and the shell send SIGHUP.
	sameRequestMax = 200 * time.Millisecond

	// programEndMax is how long a program has to end after SIGTERM before it is killed.
	programEndMax = 5 * time.Second

	// A program may keep running for 1/graceDivisor of the session timeout after cox can no longer
	// be sure that it holds the lock. At that point 1/8 of the timeout remains until another
	// session can get the lock. Half of that goes to the program, and half allows for clock drift.
	graceDivisor = 16

	// resumeEvery is the interval between attempts to give the terminal to a program that needs it.
	resumeEvery = 100 * time.Millisecond

	// firstCheckEvery is the longest time between two health checks until the first one has passed.
	firstCheckEvery = time.Second

	// checkOutputMax is how many bytes of a failed check's output are reported.
	checkOutputMax = 200
)

// Exit statuses, following shell conventions.
const (
	SignalStatus = 128 // plus the number of the signal that killed the program

	notExecutable = 126
	notFound      = 127
)
