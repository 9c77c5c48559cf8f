package config

import (
	"errors"
	"net/url"
	"strings"
)

// tracesPath is the default path at which collectors accept traces (OpenTelemetry: "OTLP/HTTP
// Request").
const tracesPath = "/v1/traces"

// URL returns the URL to which traces are sent, or "" if there is none.
func (c *Traces) URL() (string, error) {
	if c.Endpoint == "" {
		return "", nil
	}
	u, err := url.Parse(c.Endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return "", errors.New("--traces-endpoint must be a URL such as https://collector.example.com:4318")
	}
	if strings.Trim(u.Path, "/") == "" {
		u.Path = tracesPath
	}
	return u.String(), nil
}

func (c *Config) validateTraces() error {
	_, err := c.Traces.URL()
	return err
}
