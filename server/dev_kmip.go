package server

import (
	"context"

	"github.com/kmsd/kmsd/internal/apitls"
)

// openWithKMIP opens node i with a KMIP listener, if the cluster has them.
func (d *DevConfig) openWithKMIP(ctx context.Context, cfg Config, i int) (_ *Server, err error) {
	if d.KMIPListen == "" {
		return Open(ctx, cfg)
	}
	hosts := append([]string{"localhost", "127.0.0.1", "::1", d.KMIPListen}, d.KMIPNames...)
	if cfg.CertificateHosts, err = apitls.ParseHosts(hosts...); err != nil {
		return nil, err
	}
	if cfg.KMIPListener, err = d.listen(nthAddr(d.KMIPListen, i)); err != nil {
		return nil, err
	}
	n, err := Open(ctx, cfg)
	if err != nil {
		_ = cfg.KMIPListener.Close() // Open may have closed it
	}
	return n, err
}
