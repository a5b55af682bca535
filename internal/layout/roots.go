package layout

// Parent nodes of the recipes that cox, HTTP and DNS address by name.
const (
	LocksRoot      = "/locks"
	ElectionsRoot  = "/elections"
	ServicesRoot   = "/services"
	SemaphoresRoot = "/semaphores"
	QueuesRoot     = "/queues"
	ConfigRoot     = "/config"
)

// Names within recipes by which servers recognize work that is under way.
const (
	WaitersName   = "queue"     // of a semaphore
	PermitsName   = "permits"   // likewise
	PermitPrefix  = "permit-"   // a child of PermitsName
	ConsumersName = "consumers" // of a queue
	TicketPrefix  = "ticket-"   // a consumer that is about to claim an item
	ClaimName     = "claim"     // of a queue item
	DelayName     = "delay"     // of a lock with a lock-delay
)

// HTTPSessionPrefix starts the name that the gateway gives a session whose client chose none.
const HTTPSessionPrefix = "HTTP client at "
