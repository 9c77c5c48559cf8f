// Package target decides what a command acts on: the endpoint or the admin socket, the credential, the CA
// and the Region. It imports nothing of the server.
//
// Trust: anyone who controls the environment or the AWS configuration chooses the server of a command
// that reads, or that stays within the caller's account. Only flags and kmsd's own variables choose the
// cluster or the node that an operator changes.
package target
