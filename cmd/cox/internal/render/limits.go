package render

// All widths are in characters.
const (
	// WidthDefault is the width of a line if that of the terminal is unknown.
	WidthDefault = 80

	columnGap = 2 // spaces between the columns of a table
	// columnMin is the narrowest that a column may become if it has words longer than wordMax.
	columnMin = 12
	wordMax   = 20 // longest word that a table never breaks, such as a lock's node name

	labelMax = 64 // longest label shown
)
