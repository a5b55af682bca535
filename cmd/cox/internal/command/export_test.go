package command

// AllVerbs is set by the external tests, which alone can import the table of verbs.
var AllVerbs func() []*Verb

// The records of the built-in verbs, for the JSON reference.
type (
	ClosedRecord     = closedRecord
	CompletionRecord = completionRecord
	HelpRecord       = helpRecord
	HistoryEntry     = historyEntry
	HistoryRecord    = historyRecord
	SessionRecord    = sessionRecord
)
