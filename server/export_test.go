package server

import (
	"time"

	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/iam/sigv4"
	"github.com/kmsd/kmsd/internal/sys/invalidcred"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/service/adminapi"
)

// These are for the tests that use package testcluster, which imports this one.

func (n *Server) Materials() *kmscrypto.MaterialCache { return n.materials }
func (n *Server) Verifier() *sigv4.Verifier           { return n.verifier }
func (n *Server) EvictAllSecrets()                    { n.evictSecrets(nil) }
func (n *Server) AdminBackend() adminapi.Node         { return n.adminBackend() }
func (n *Server) MayDeleteAuditFiles() bool           { return n.auditEvent() != nil }
func (n *Server) CloseAuditLog() error                { return n.auditLog.Close() }
func (n *Server) TakeInvalid() invalidcred.Counts     { return n.invalid.Take() }
func (n *Server) CannotServe() bool                   { return n.cannotServe() }

var CopyPrivate = copyPrivate

func (c *Config) SetSettings(settings *config.Config) { c.settings = settings }

func (c *Config) SetAuditDisk(blocked func() time.Duration, probe func()) {
	c.auditBlocked = blocked
	c.auditProbe = probe
}
