// Package target decides what a command acts on: the endpoint or the admin socket, the credential, the CA
// and the Region. It imports nothing of the server.
//
// A command that calls a server embeds one of these types:
//
//	type         calls          without an endpoint, it   example
//	KmsdOnly     AWS's APIs     fails                     kmsd secret get
//	KmsdOrAWS    the KMS API    calls AWS KMS             kmsd encrypt
//	AdminRemote  the admin API  fails                     kmsd console
//	Admin        the admin API  uses the admin socket     kmsd members
//	Custody      the admin API  uses the admin socket     kmsd token create
//	Local        the admin API  always uses that socket   kmsd unseal
//
// A command that embeds Admin or Custody also declares its [Reach], which decides whether the endpoint may come from the AWS
// configuration or the login. The table targetCases in package commandtest specifies the outcomes.
//
// Trust: anyone who controls the environment or the AWS configuration chooses the server of a command
// that reads, or that stays within the caller's account. Only flags and kmsd's own variables choose the
// cluster or the node that an operator changes.
package target
