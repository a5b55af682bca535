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
