package kmsclient

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

// limitToStored applies Options.StoredOnly.
func (c *Client) limitToStored() {
	c.endpoints.NoWait = true
	c.sources.cfg.Credentials = nil
	callsAWS := c.target.IsAWS() || slices.ContainsFunc(c.target.Services, func(e ServiceEndpoint) bool { return belongsToAWS(e.URL) })
	if found := c.sources.storedCredentials(); found.HasKeys() && !callsAWS {
		c.sources.cfg.Credentials = credentials.StaticCredentialsProvider{Value: found}
	}
}

// storedCredentials returns what an ordinary client would sign with, if reading variables and files is enough for that.
func (s *sources) storedCredentials() aws.Credentials {
	switch from := s.credentialsFrom(); {
	case from == "AWS_ACCESS_KEY_ID":
		return s.variables.Credentials
	case from != "profile "+s.profileName() || s.profile.RoleARN != "":
		return aws.Credentials{}
	case s.usesSignOn():
		return s.savedSession()
	}
	return s.profile.Credentials
}

// savedSession returns the session of the profile's single sign-on, unless it has expired or is another cluster's.
func (s *sources) savedSession() aws.Credentials {
	var saved struct {
		Cluster struct{ URLs []string }
		Session struct {
			aws.Credentials
			Expiration time.Time
		}
	}
	text, err := durable.ReadPrivate(filepath.Join(FindProfileFiles(s.Getenv).LoginDir(s.profileName()), SignInFile), bounded.DefaultLimit)
	defer clear(text)
	if err != nil || json.Unmarshal(text, &saved) != nil {
		return aws.Credentials{}
	}
	if time.Until(saved.Session.Expiration) <= 0 || !slices.Contains(saved.Cluster.URLs, s.profile.BaseEndpoint) {
		return aws.Credentials{}
	}
	return saved.Session.Credentials
}
