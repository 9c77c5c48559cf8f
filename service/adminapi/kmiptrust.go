package adminapi

import (
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// trustContext holds condition keys by their names in lower case. Conditions on any other key fail closed.
type trustContext map[string]string

func (c trustContext) Values(key string) ([]string, bool) {
	if value, ok := c[key]; ok {
		return []string{value}, true
	}
	return iam.Unknowable, true
}

// trustsKMIP reports whether the KMIP service may assume a role for a client. Only facts that never change
// count, because the client's calls do not consult the trust policy again.
func trustsKMIP(v *fsm.View, c *fsm.KMIPClient, role *fsm.Identity) bool {
	text, _ := v.PolicyText(role.Trust)
	trust, err := iam.Parse(text, iam.TrustPolicy)
	if err != nil {
		return false
	}
	caller := &awstypes.Principal{Type: awstypes.PrincipalService, Account: c.Account, Service: &awstypes.Service{Name: "kmip", Region: c.Region}}
	request := &iam.Request{Action: "sts:AssumeRole", Resource: role.ARN(), Account: role.Account, Context: trustContext{
		"aws:sourceaccount": c.Account, "aws:sourcearn": c.ARN(), "aws:requestedregion": c.Region, "sts:rolesessionname": c.Name,
		"aws:principalservicename": kmipService, "aws:principalisawsservice": "true",
	}}
	return iam.AuthorizeTrust(&iam.Subject{Principal: caller}, request, trust).Allowed
}

func describeDistrust(role *fsm.Identity) string {
	return "The trust policy of " + role.ARN() + " does not allow sts:AssumeRole to the service " + kmipService + " for this client."
}

func checkKMIPTrust(v *fsm.View, c *fsm.KMIPClient, role *fsm.Identity) error {
	if trustsKMIP(v, c, role) {
		return nil
	}
	return &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: describeDistrust(role)}
}

func kmipClientItems(p *findingsPage, c *fsm.KMIPClient) []reviewItem {
	find := func() []iam.Finding {
		v := p.lookup()
		role, ok := v.Identity(c.RoleID)
		if !ok || trustsKMIP(v, c, role) {
			return nil
		}
		return []iam.Finding{{Code: "untrusted-kmip-client", Detail: describeDistrust(role) + " It still works, but cannot get a new key pair."}}
	}
	return []reviewItem{{c.ARN(), wire.FindingKMIPClient, "", find}}
}
