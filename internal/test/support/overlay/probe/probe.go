package probe

// Reached is called with the name of a situation. A simulation sets it before it starts servers.
var Reached = func(situation string) {}
