// Package valueschema checks a configuration's value against its JSON Schema.
//
// Package jsonschema decides whether a value is valid. This package adds what a server needs to run
// its users' schemas: it rejects a schema with a rule that would be ignored, refuses a check that
// would take long, because the library cannot be interrupted, and finds the field that is wrong.
package valueschema
