package server_test

import (
	"crypto/sha256"
	"net/url"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// Every node accepts a provider's token, and the provider is contacted once for all of them.
func TestNodesAskProviderOnce(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{RealSockets: true, AdjustPipeline: func(cfg *service.Config) {
		cfg.Answer = fakeissuer.NewKeySource(cfg.Logger, cfg.Now).Answer // allows loopback, and waits longer
	}})
	issuer := fakeissuer.New(t)
	trust := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Federated":"arn:aws:iam::111122223333:oidc-provider/` + issuer.Name + `"},"Action":"sts:AssumeRoleWithWebIdentity"}]}`
	c.Apply(fsm.CreateOpenIDProvider{Provider: fsm.OpenIDProvider{Account: testkit.Account, URL: issuer.Name, ClientIDs: []string{"sts"}, Thumbprints: []string{issuer.Thumbprint}}})
	c.Apply(fsm.CreateIdentity{Texts: []string{trust}, Identity: fsm.Identity{
		ID: "AROAEXAMPLEEXAMPLE123", Kind: fsm.KindRole, Account: testkit.Account, Name: "App", Path: "/", MaxSession: 3600, Trust: sha256.Sum256([]byte(trust)),
	}})
	now := time.Now().Unix()
	token := issuer.Sign(t, testkit.JSON{"iss": issuer.URL, "aud": "sts", "sub": "pod", "iat": now, "exp": now + 3600})
	for i, n := range c.Nodes {
		c.Until("a node answers", func() bool {
			session, err := n.Service.Open(t.Context())
			if err == nil {
				_, err = session.Do(t.Context(), &service.Call{
					Service: "sts", Operation: "AssumeRoleWithWebIdentity", Region: testkit.Region, Source: testkit.Source, RequestID: service.NewUUID(),
					Body: []byte(url.Values{"RoleArn": {"arn:aws:iam::111122223333:role/App"}, "RoleSessionName": {"pod"}, "WebIdentityToken": {token}}.Encode()),
				})
			}
			if e, ok := awstypes.AsError(err); err != nil && ok && awstypes.Info(e.Code).Fault == awstypes.FaultClient {
				t.Fatalf("node %d: %v", i, err)
			}
			return err == nil
		})
	}
	if n := issuer.Requests(); n != 1 {
		t.Errorf("the provider was asked %d times, want once", n)
	}
}
