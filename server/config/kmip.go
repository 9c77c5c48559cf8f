package config

import (
	"errors"
	"fmt"

	"github.com/kmsd/kmsd/internal/apitls"
)

// KMIP configures the listener for KMIP clients.
type KMIP struct {
	Listen      string   `env:"LISTEN" placeholder:"HOST:PORT" help:"Address of the KMIP listener, usually :5696. It accepts only the clients of kmsd kmip client create, by mutual TLS. Default: none; KMIP is off."`
	Connections int      `env:"CONNECTIONS" default:"1000" placeholder:"N" help:"Maximum number of connections of KMIP clients. A further one replaces the least recently used connection of the account and client that have the most."`
	Name        []string `env:"NAME" placeholder:"NAME" help:"Additional hostnames or IP addresses for the certificate that the KMIP CA issues, such as those of the load balancer. It always has the names that the API's certificate has at startup, even with --tls-cert. Not used with --kmip-cert."`
	Cert        string   `env:"CERT" placeholder:"FILE" help:"PEM certificate chain for --kmip-listen, leaf first. It is reloaded when it changes and on SIGHUP. Default: a certificate from the cluster's KMIP CA, for the API's names and addresses, --kmip-name and the host of --kmip-listen."`
	Key         string   `env:"KEY" placeholder:"FILE" help:"PEM private key for --kmip-cert."`
}

func (c *Config) validateKMIP() error {
	k := &c.KMIP
	if _, err := apitls.ParseHosts(k.Name...); err != nil {
		return fmt.Errorf("--kmip-name: %w", err)
	}
	switch {
	case (k.Cert == "") != (k.Key == ""):
		return errors.New("--kmip-cert and --kmip-key must be set together")
	case k.Listen == "" && k.Cert != "":
		return errors.New("--kmip-cert requires --kmip-listen")
	case k.Listen == "":
		return nil
	case k.Connections < 1:
		return errors.New("--kmip-connections must be at least 1")
	}
	_, _, err := hostPort("--kmip-listen", k.Listen)
	return err
}
