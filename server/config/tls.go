package config

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/server/doctor"
)

// A Certificate is a listener's certificate that the operator provides.
type Certificate struct {
	TLS
	doctor.Listener
	errorPrefix string
}

// Certificates returns the certificates that the settings name.
func (c *Config) Certificates() []Certificate {
	all := []Certificate{
		{c.TLS, doctor.API, ""},
		{TLS{c.XKS.Cert, c.XKS.Key}, doctor.XKS, "--xks-cert and --xks-key: "},
		{TLS{c.KMIP.Cert, c.KMIP.Key}, doctor.KMIP, "--kmip-cert and --kmip-key: "},
	}
	return slices.DeleteFunc(all, func(c Certificate) bool { return c.Cert == "" })
}

// Judge reads the files as the listener does at the start, and returns the verdict on them.
func (c Certificate) Judge(now time.Time) (apitls.Verdict, error) {
	source, err := apitls.FromFiles(apitls.Config{Logger: slog.New(slog.DiscardHandler)}, c.Cert, c.Key)
	if err != nil {
		return apitls.Verdict{}, fmt.Errorf("%s%w", c.errorPrefix, err)
	}
	return source.Judge(now, c.Notice), nil
}
