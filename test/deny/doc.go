// Package deny checks for every operation that a Deny stops a call that otherwise succeeds, and
// that no input at or past a limit turns that call into a server error. It contains only tests.
//
// Each file in testdata is named after a service, and has calls that run in order:
//
//	let NAME VALUE
//	[SERVICE:]OPERATION[@REGION] | BODY | NEED, NEED... | NAME=RESPONSE-MEMBER...
//
// A JSON body is written without its outer braces. A need is
//
//	[ACTION] RESOURCE[@REGION] [tags=REASON] [all=REASON] [success=REASON]
//
// The action defaults to the operation's, and the Region to the resource's or else the call's. Each need is
// denied in turn by its action, resource, Region and tags: the resource $x has the tag id=x. A reason
// exempts the tags or the whole need, or allows the call to fail after its authorization.
//
// Trust: the tests run the pipeline in their own process, and reach only their own servers on loopback.
package deny
