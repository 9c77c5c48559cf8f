package valuecmd

import (
	"path/filepath"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

func TestKeepCredentialsGivesNodeTheCA(t *testing.T) {
	t.Parallel()
	absolute, _ := filepath.Abs("ca.pem")
	for _, c := range []struct {
		keep                bool
		ca, inherited, want string
	}{
		{true, "ca.pem", "", absolute},
		{true, "ca.pem", "company.pem", "company.pem"},
		{true, "", "", ""},
		{false, "ca.pem", "", ""},
	} {
		values := map[string]string{"NODE_EXTRA_CA_CERTS": c.inherited}
		login := kmsclient.Target{Endpoints: []string{"https://kms.invalid"}, CABundle: c.ca, Login: kmsclient.LoginUsed}
		err := (&Run{KeepCredentials: c.keep}).separateAWS(nil, awsSettings{values, login})
		if got := values["NODE_EXTRA_CA_CERTS"]; err != nil || got != c.want {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}
