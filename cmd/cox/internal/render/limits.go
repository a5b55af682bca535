package render

// All widths are in characters.
const (
	// WidthDefault is the width of a line if that of the terminal is unknown.
	WidthDefault = 80

	columnGap = 2  // spaces between the columns of a table
	columnMin = 12 // width that a column with longer words keeps when it is narrowed
	wordMax   = 20 // length of a word that a table never breaks, such as a lock's node name

	labelMax = 64 // length of a label in a line
)
