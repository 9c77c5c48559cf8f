// Package admin declares kmsd's admin API: the paths below /v1/, signed for the service "kmsd".
// operations.go has one line for each operation, from which the server, the commands and the console
// take its name, route, types and effect.
//
// Decode reads every request by its JSON tags, and rejects unknown and duplicate members. A request
// with rules has the method check, which uses the same Checker as the generated packages. Member names
// are in lowerCamelCase. Times in responses are RFC 3339 strings in UTC, and an int64 in a request is a
// time in Unix seconds. Responses may gain members, and clients ignore those that they do not know.
//
// Requests come from authenticated but otherwise arbitrary clients. A request that decodes
// satisfies the limits that its type documents. Errors quote nothing of a body except a value that
// breaks a rule, and only if that rule is not Hidden.
package admin

//go:generate go run ../internal/consolegen -o ../../console/src/api/admin.gen.ts

// ServiceName is the service's name in a request's credential scope.
const ServiceName = "kmsd"
