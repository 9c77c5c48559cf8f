// Package kmsdtest runs kmsd in the process of a Go test. It is the real server, so it checks signatures,
// policies and key states.
//
//	func TestOrders(t *testing.T) {
//		client := kms.NewFromConfig(kmsdtest.Start(t))
//		…
//	}
//
// Trust: the node serves plain HTTP on loopback, with a random credential. Do not give it real secrets.
package kmsdtest
