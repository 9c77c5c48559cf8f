package server

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/internal/apitls"
)

// certificates returns the source of the API's certificate: the operator's files,
// or else the API CA in the applied state.
func (n *Server) certificates(registry prometheus.Registerer) (*apitls.Source, error) {
	cfg := apitls.Config{Logger: n.cfg.Log, Registerer: registry, Now: n.cfg.now}
	if n.cfg.TLS.Cert != "" {
		return apitls.FromFiles(cfg, n.cfg.TLS.Cert, n.cfg.TLS.Key)
	}
	return apitls.FromAuthority(cfg, func() ([]byte, func() ([]byte, error), error) {
		cert, err := n.cluster.APICertificate()
		return cert, n.apiKey, err
	}, n.cfg.CertificateHosts)
}

// apiKey decrypts the private key of the API CA.
func (n *Server) apiKey() ([]byte, error) {
	authority, err := n.cluster.APIAuthority()
	if err != nil {
		return nil, err
	}
	return authority.MarshalKey()
}

// ReloadCertificates reloads the TLS certificates of the API, XKS and KMIP listeners, and logs failures.
func (n *Server) ReloadCertificates() {
	for _, source := range []*apitls.Source{n.apiCerts, n.xksCerts, n.kmipCerts} {
		if source == nil {
			continue
		}
		if err := source.Reload(); err != nil {
			n.cfg.Log.Error("reloading the API certificate", "err", err)
		}
	}
}
