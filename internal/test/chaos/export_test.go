package chaos

var AwaitExit = awaitExit
