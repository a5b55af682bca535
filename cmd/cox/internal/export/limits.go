package export

const (
	// valueMax limits the JSON text of one node. Escaping can turn an etcd key's 1.5 MiB into 9 MiB.
	valueMax = 12 << 20

	// convertMax is the largest file in bytes that is converted, in memory, because it is UTF-16 or has line ends of the old Mac OS.
	convertMax = 256 << 20

	// startBytes is how much of a file is looked at to find out how it was saved, and what has written it. The first line is shorter.
	startBytes = 8 << 10

	// readAheadBytes is how much is read beyond a node, for those that follow it.
	readAheadBytes = 16 << 10

	// mistakesMax is how many mistakes of a file are described. The others are counted.
	mistakesMax = 20
)
