// Package config defines a node's settings, reads them from the configuration file and validates
// them. It also opens what the settings name: seals, HSMs, certificates and the backup store.
//
// Trust: an attacker who can change a node's configuration can make it publish its metrics, write
// its audit records elsewhere and accept false client addresses. By naming an HSM library, they
// can make it run their code, and so read everything that the node can.
package config
