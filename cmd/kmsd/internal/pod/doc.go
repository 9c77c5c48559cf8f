// Package pod runs a node in a pod of the Helm chart's StatefulSet. It creates the cluster once,
// joins it with the pod's service account token, and replaces members that have lost their volumes.
// DESIGN.md explains why a second cluster is never created.
//
// Trust: anyone who can create pods in the namespace, or tokens for its service account, can join
// and obtain every key. Anyone who can write the marker chooses the cluster that an empty pod joins.
package pod
