package config_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/server/config"
)

func TestConsoleSettings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		want   string
		change func(*config.Console)
	}{
		{"", func(*config.Console) {}},
		{"", func(c *config.Console) { *c = config.Console{} }},
		{"must be set together", func(c *config.Console) { c.Client = "" }},
		{"must be set together", func(c *config.Console) { c.Issuer = "" }},
		{"--console-issuer must be a URL", func(c *config.Console) { c.Issuer = "http://login.example.com" }},
		{"must include openid", func(c *config.Console) { c.Scopes = []string{"email"} }},
		{"without a path", func(c *config.Console) { c.Origins = []string{"https://tokens.example.com/token"} }},
		{"is not an ARN", func(c *config.Console) { c.Roles = []string{"arn:aws:iam::123456789012:user/auditor"} }},
	} {
		settings := config.Console{
			Issuer: "https://login.example.com/realms/a", Client: "console", Scopes: []string{"openid"},
			Roles: []string{"arn:aws:iam::123456789012:role/auditor"}, Origins: []string{"https://tokens.example.com/"},
		}
		c.change(&settings)
		if err := settings.Check(); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v, want %q", settings, err, c.want)
		}
	}
}
