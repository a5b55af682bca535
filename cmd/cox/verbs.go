package main

// allVerbs is the table of commands, in the order in which help lists them.
func allVerbs() []*verb {
	return link([]*verb{
		createVerb(), getVerb(), setVerb(), putVerb(), touchVerb(), incrVerb(), deleteVerb(), deleteallVerb(), existsVerb(), statVerb(),
		lsVerb(), treeVerb(), findVerb(), grepVerb(), duVerb(), cpVerb(), mvVerb(), getAllChildrenNumberVerb(), getEphemeralsVerb(),
		exportVerb(), importVerb(), diffVerb(), mirrorVerb(),
		setQuotaVerb(), listQuotaVerb(), delQuotaVerb(),
		watchVerb(), addWatchVerb(), removewatchesVerb(), printwatchesVerb(),
		lockVerb(), unlockVerb(), onceVerb(), semaphoreVerb(), limiterVerb(), electVerb(), observeVerb(), barrierVerb(), queueVerb(), groupVerb(), serviceVerb(), configVerb(), whyVerb(),
		multiVerb(), txnVerb(), syncVerb(),
		getACLVerb(), setACLVerb(), aclVerb(), whoamiVerb(), builtin("login"), userVerb(), roleVerb(), namespaceVerb(), accessVerb(),
		statusVerb(), builtin("session"), sessionsVerb(), killSessionVerb(), builtin("connect"), builtin("close"), builtin("history"), builtin("redo"), builtin("quit"),
		versionVerb(), builtin("completion"), builtin("help"),
	})
}
