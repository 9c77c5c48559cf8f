package config

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"strings"

	"github.com/kmsd/kmsd/iam/webidentity"
)

// OIDC configures how the keys of OpenID Connect providers are obtained.
type OIDC struct {
	Networks []string `env:"NETWORKS" placeholder:"CIDR" help:"Networks in which accounts' OpenID Connect providers are allowed, in addition to the public internet. Accounts choose the URLs from which the cluster fetches keys, so a provider on your own network is refused unless you list that network or its address (10.0.0.7/32). Use the same value on every node, because the leader fetches keys for all nodes."`
	Keys     []string `env:"KEYS" placeholder:"URL=FILE" help:"JSON Web Key Set (JWKS) files for providers whose keys cannot be fetched, for example https://kubernetes.default.svc.cluster.local=/etc/kmsd/kubernetes.json. Each file is cached for one minute. Use the same value on every node."`
	Proxy    string   `env:"PROXY" placeholder:"URL" help:"HTTP proxy for connections to OpenID Connect providers. The proxy connects to any address that a provider's name resolves to, so --oidc-networks has no effect. Default: no proxy, even if the environment sets one."`
}

// OIDCOptions are the parsed OIDC settings.
type OIDCOptions struct {
	Networks  []netip.Prefix
	Files     map[string]string // JWKS files by provider URL
	Proxy     *url.URL
	AllowHTTP bool // providers on this machine may be reached by plain HTTP
}

// Read parses the settings.
func (c *OIDC) Read() (s OIDCOptions, err error) {
	for _, text := range c.Networks {
		network, err := netip.ParsePrefix(text)
		if err != nil || network.Addr().Is4In6() {
			return s, fmt.Errorf("--oidc-networks: %q is not a network such as 10.0.0.0/8", text)
		}
		s.Networks = append(s.Networks, network)
	}
	s.Files = map[string]string{}
	for _, text := range c.Keys {
		issuer, path, ok := strings.Cut(text, "=")
		if !ok || !strings.HasPrefix(issuer, "https://") || path == "" {
			return s, fmt.Errorf("--oidc-keys: %q must have the form https://issuer.example.com=/etc/kmsd/issuer.json", text)
		}
		s.Files[issuer] = path
	}
	if c.Proxy == "" {
		return s, nil
	}
	s.Proxy, err = url.Parse(c.Proxy)
	if err != nil || s.Proxy.Scheme != "http" || s.Proxy.Host == "" {
		return s, errors.New("--oidc-proxy must be a URL such as http://proxy.example.com:3128")
	}
	return s, nil
}

func (c *Config) validateOIDC() error {
	_, err := c.OIDC.Read()
	return err
}

// Check reads the key files, so that a node does not start with one that it cannot use.
func (c *OIDC) Check() error {
	s, err := c.Read()
	if err != nil {
		return err
	}
	for _, path := range s.Files {
		if _, err := webidentity.ReadKeys(path); err != nil {
			return fmt.Errorf("--oidc-keys: %w", err)
		}
	}
	return nil
}
