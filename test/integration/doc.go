// Package integration holds black-box tests of kmsd. They build the program, run clusters of
// processes, and call them over the network with the AWS SDK or with raw bytes. It contains only
// tests.
//
// By default the tests need neither root nor a network beyond loopback. Build tags add more:
//
//   - "strace" and "softhsm" need those programs.
//   - "failpoint" builds the program with failpoints (package internal/sys/failpoint).
//   - "failover", "scale" and "sites" take measurements, so they need an otherwise idle machine.
//   - "netns" also uses failpoints, and needs root and iproute2's "ip". It creates network
//     namespaces and mounts file systems, and removes them afterward.
//   - "drill" also uses failpoints, and needs root. The tests then run in their own namespaces, without a
//     network, where they add users and change the memory of a node that they have started.
//   - "upgrade" and "keep" build earlier commits from the repository's history.
//
// Trust: a test is its cluster's root user and runs only what it built. Nothing here is reachable
// from outside the machine.
package integration
