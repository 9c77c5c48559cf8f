// Package model compares three whole nodes, with real replication, against simple models of the key
// lifecycle, multi-Region keys, grants, imported key material, secrets and parameters. It contains
// only tests.
//
// The model is written from AWS's documentation and shares nothing with the code under test. It
// predicts the response to every call and the state that every node reports afterward. Random calls
// go to random nodes while years pass on a fake clock, and nodes stop, start, change leaders and
// write snapshots.
//
// Trust: a test is its cluster's root user. The nodes run in virtual time and open no sockets.
package model
