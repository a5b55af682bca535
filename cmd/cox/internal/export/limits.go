package export

const (
	// valueMax limits the JSON text of one node, in bytes. An etcd value may have 1.5 MiB, which
	// escaping can turn into 9 MiB.
	valueMax = 12 << 20

	// convertMax is the size limit, in bytes, for files that must be converted in memory because
	// they are UTF-16 or have CR line endings.
	convertMax = 256 << 20

	// startBytes is how much of a file is examined to detect its encoding and format. It exceeds
	// the length of a header line.
	startBytes = 8 << 10

	// readAheadBytes is how many extra bytes are read after a node, so that the following nodes
	// need no read of their own.
	readAheadBytes = 16 << 10

	// mistakesMax is the number of mistakes per file that are described. The rest are only counted.
	mistakesMax = 20
)
