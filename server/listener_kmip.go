package server

import (
	"context"
	"crypto/tls"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server/kmipserver"
	"github.com/kmsd/kmsd/service/kmipapi"
	"github.com/kmsd/kmsd/service/kmipapi/kmipcert"
)

// openKMIP creates the KMIP server. A node without the listener has one too, so that all nodes have
// the same metrics.
func (n *Server) openKMIP(registry Registry) error {
	certificate, err := n.kmipCertificate()
	if err != nil {
		return err
	}
	handler := kmipapi.NewHandler(n.service, n.cfg.now)
	handler.Invalid = &n.invalid
	n.kmip = kmipserver.New(kmipserver.Config{
		Backend:     kmipBackend{n, handler},
		Invalid:     &n.invalid,
		Certificate: certificate, MaxConnections: n.cfg.KMIP.Connections, Logger: n.cfg.Log, Registerer: registry,
	}, n.cfg.KMIPListener)
	return nil
}

// kmipCertificate returns the source of the listener's certificate: the operator's files, or else the
// KMIP CA in the applied state.
func (n *Server) kmipCertificate() (func(*tls.ClientHelloInfo) (*tls.Certificate, error), error) {
	cfg := &n.cfg
	if cfg.KMIP.Cert != "" {
		var err error
		// No metrics are registered, because they would collide with those of the API certificate.
		n.kmipCerts, err = apitls.FromFiles(apitls.Config{Logger: cfg.Log.With("for", "kmip.cert"), Now: cfg.now}, cfg.KMIP.Cert, cfg.KMIP.Key)
		if err != nil {
			return nil, fmt.Errorf("loading kmip.cert and kmip.key: %w", err)
		}
		return n.kmipCerts.TLS().GetCertificate, nil
	}
	var err error
	n.kmipHosts, err = n.hostsForKMIP()
	issuer := &kmipcert.Issuer{
		Authority: func() *fsm.KMIPAuthority { return n.cluster.ServedState().View().KMIPAuthority() },
		Hosts:     n.kmipHosts,
		Keyring:   n.cluster.Keyring(), Now: cfg.now,
	}
	return issuer.Certificate, err
}

func (n *Server) serveKMIP(ctx context.Context) {
	if n.cfg.KMIPListener != nil {
		n.cfg.Log.Info("serving KMIP", "address", n.cfg.KMIPListener.Addr().String())
		n.background.Go(func() { n.kmip.Serve(ctx) })
	}
	if n.kmipCerts != nil {
		n.background.Go(func() { n.kmipCerts.Run(ctx) })
	}
}

// kmipBackend implements kmipserver.Backend.
type kmipBackend struct {
	node    *Server
	handler *kmipapi.Handler
}

func (b kmipBackend) Identify(ctx context.Context, fingerprint [32]byte) (account, name string, err error) {
	session, err := b.node.service.Open(ctx)
	if err != nil {
		return "", "", fmt.Errorf("%w: %w", awstypes.ErrUnavailable, err)
	}
	if _, client, ok := session.KMIPCaller(fingerprint); ok {
		return client.Account, client.Name, nil
	}
	if err := session.Settle(ctx); err != nil {
		return "", "", fmt.Errorf("%w: %w", awstypes.ErrUnavailable, err)
	}
	return "", "", fmt.Errorf("%w: %s", kmipserver.ErrUnknownClient, b.node.explainKMIPRefusal(fingerprint))
}

func (b kmipBackend) Handle(ctx context.Context, fingerprint [32]byte, source awstypes.Source, client kmipserver.Client, request []byte) ([]byte, bool) {
	return b.handler.Handle(ctx, kmipapi.Peer{Fingerprint: fingerprint, Source: source, Client: client}, request)
}

func (b kmipBackend) TooLarge() []byte { return b.handler.TooLarge() }

func (b kmipBackend) Reserve(account string, size int64) (release func(), ok bool) {
	return b.node.api.Reserve(account, size)
}

func (b kmipBackend) NoMemory(request []byte) []byte { return b.handler.NoMemory(request) }

// explainKMIPRefusal says, for the operator's log, why a public key is not accepted.
func (n *Server) explainKMIPRefusal(fingerprint [32]byte) string {
	client, cert, ok := n.cluster.State().View().KMIPClientByKey(fingerprint)
	switch {
	case !ok:
		return "no client has this public key; it may have been revoked"
	case n.cfg.now().UnixMilli() >= cert.Expires:
		return "the certificate of " + client.ARN() + " expired at " + time.UnixMilli(cert.Expires).UTC().Format(time.RFC3339)
	}
	return "the role of " + client.ARN() + " was deleted, or its account is closed"
}
