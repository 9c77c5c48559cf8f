// Package server is the kmsd server. It assembles the Raft member, the request pipeline, the audit
// log and the listeners into one Server, implements the back end of the admin API, and runs the
// background tasks: backups, audit delivery, and the monitoring of disks and seals.
//
// A node's life is Open, Serve, Wait, Drain, Stop. The package returns errors and never exits,
// handles no signals, and takes its listeners, streams, clock and network from Config. DevCluster
// runs several nodes in one process.
//
// Files that belong to one subject share a prefix:
//
//	node       assembling a node, and its life cycle
//	admin      the back end of the admin API
//	audit_     the audit log's copies, targets, searches and retention
//	backup_    automatic backups: their schedule, names, checks and retention
//	dev        the cluster of kmsd dev
//	listener_  TLS, connection limits, and the KMIP and XKS listeners
//	probe      what a node measures for kmsd doctor
//	readiness  whether the node should get requests
//	seal_      unsealing, and tests of the seals
//	start_     whether the next start would succeed
//	traffic    request rates and latencies
//	warning    the detectors of the warnings in kmsd status
//
// Trust: Config is trusted. An attacker who controls it can do all that package config describes.
// Requests reach this package after the pipeline has authenticated and authorized them, except
// for the shares that a sealed node accepts on its admin socket.
package server
