package parse

import "time"

const (
	// bareMillisecondsMin is the smallest number without a unit that is accepted as milliseconds,
	// as in zkCli. A user who writes 3 or 30 almost certainly means seconds.
	bareMillisecondsMin = 100

	// durationMin is the shortest duration that an option accepts.
	durationMin = time.Millisecond

	// dataMax limits the bytes read as data from a file or standard input. It exceeds the node size
	// limit, so that the server's error can report the actual size.
	dataMax = 16 << 20

	// lineMax limits a script line, in bytes. It fits the largest value, fully escaped.
	lineMax = 8 << 20

	// repeatedMax is the number of input characters that an error message quotes.
	repeatedMax = 60
)
