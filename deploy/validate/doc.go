// Package validate checks the files in deploy/ by the code of those who read them: Docker's parser of Dockerfiles, the loader of Compose, the
// types of Kubernetes, Helm, and systemd-analyze. It contains only tests, and is a module of its own, because the service needs none of that.
// The tests in deploy run the command lines of the same files.
package validate
