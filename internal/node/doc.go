// Package node is the kmsd server. It assembles the Raft member, the request pipeline, the audit
// log and the listeners into one Node, implements the back end of the admin API, and runs the
// background tasks: backups, audit delivery, and the monitoring of disks and seals.
//
// A node's life is Open, Serve, Wait, Drain, Stop. The package returns errors and never exits,
// handles no signals, and takes its listeners, streams, clock and network from Config. DevCluster
// runs several nodes in one process.
//
// Trust: Config is trusted. An attacker who controls it can do all that package config describes.
// Requests reach this package after the pipeline has authenticated and authorized them, except
// for the shares that a sealed node accepts on its admin socket.
package node
