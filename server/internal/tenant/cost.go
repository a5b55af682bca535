package tenant

// unitBytes of data take about as long to replicate and apply as one small write.
const unitBytes = 2 << 10

// Cost returns the work of a write, in units of one small write.
func Cost(operations, bytes int) int { return max(operations, 1) + bytes/unitBytes }
