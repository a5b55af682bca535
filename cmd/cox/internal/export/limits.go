package export

const (
	// valueMax limits the JSON text of one node. Escaping can turn an etcd key's 1.5 MiB into 9 MiB.
	valueMax = 12 << 20

	// convertMax is the size limit, in bytes, for files that must be converted in memory because
	// they are UTF-16 or have CR line endings.
	convertMax = 256 << 20

	// startBytes is how much of a file is examined to detect its encoding and format. It exceeds
	// the length of a header line.
	startBytes = 8 << 10

	// readAheadBytes is how much is read beyond a node, for those that follow it.
	readAheadBytes = 16 << 10

	// mistakesMax is the number of mistakes per file that are described. The rest are only counted.
	mistakesMax = 20
)
