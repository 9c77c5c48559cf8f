// Package admin holds the requests and responses of kmsd's admin API: the paths below /v1/, signed
// for the service "kmsd". AWS has no model for them, so they are handwritten, using the same reader
// and checks as the generated packages.
//
// Decoding is strict: unknown and duplicate members are rejected. Member names are in
// lowerCamelCase, and times are RFC 3339 strings in UTC. Responses may gain members, and clients
// ignore those that they do not know.
//
// Requests come from authenticated but otherwise arbitrary clients. A request that decodes
// satisfies the limits that its type documents.
package admin

//go:generate go run ../internal/consolegen -o ../../console/src/api/admin.gen.ts

// ServiceName is the service's name in a request's credential scope.
const ServiceName = "kmsd"
