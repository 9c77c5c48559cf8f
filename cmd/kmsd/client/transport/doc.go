// Package transport carries the calls of all commands. It signs requests, fails over between endpoints,
// tells the service's responses from those of other web servers, and decides whether a write may be
// repeated. The packages kmsclient and adminclient add the operations and the wording of errors.
//
// Trust: the check of responses catches mistakes, such as a maintenance page or a wrong virtual host.
// Only TLS keeps an attacker from answering. Responses are limited in size, unless they are streamed.
package transport
