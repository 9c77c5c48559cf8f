// Package directtcp reads and writes TCP sockets without involving Go's scheduler, which saves CPU
// time on the API port and the cluster port.
//
// Trust: the package only copies bytes, and interprets none.
package directtcp
