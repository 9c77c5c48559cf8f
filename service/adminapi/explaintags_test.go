package adminapi_test

import (
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

// Explain sees the tags of an instance profile as the real call does, and names it the same way.
func TestExplainInstanceProfileTags(t *testing.T) {
	t.Parallel()
	s := start(t)
	for name, team := range map[string]string{"Red": "red", "Blue": "blue"} {
		body := form("InstanceProfileName", name, "Path", "/eng/", "Tags.member.1.Key", "team", "Tags.member.1.Value", team)
		if a := s.Raw(t, testkit.Root, "iam", "CreateInstanceProfile", body); a.Refusal != nil {
			t.Fatal(a.Refusal)
		}
	}
	const ann, profiles = "arn:aws:iam::111122223333:user/ann", "arn:aws:iam::111122223333:instance-profile"
	who, _ := s.NewUser(t, testkit.Account, "ann", allow("iam:*", "*", `{"StringEquals":{"aws:ResourceTag/team":"red"}}`))
	for _, c := range []struct {
		op, name, resource string
		allowed            bool
	}{
		{"GetInstanceProfile", "Red", "/eng/Red", true},
		{"GetInstanceProfile", "Blue", "/eng/Blue", false},
		{"GetInstanceProfile", "Missing", "/Missing", false},
		{"CreateInstanceProfile", "Red", "/eng/Red", false},
	} {
		call := s.Raw(t, who, "iam", c.op, form("InstanceProfileName", c.name, "Path", "/eng/"))
		denial := ""
		if call.Refusal != nil {
			denial = call.Refusal.Message
		}
		a := s.Admin(t, testkit.Root, "Explain", ask(ann, "iam:"+c.op, profiles+c.resource, nil))
		explained, _ := a.Body["message"].(string)
		if a.Body["allowed"] != c.allowed || explained != denial {
			t.Errorf("%s on %s: the call got %v, the explanation says %s", c.op, c.name, call.Refusal, a.Raw)
		}
	}
	if a := s.Admin(t, testkit.Root, "Explain", ask(ann, "iam:GetInstanceProfile", profiles+"/other/Red", nil)); a.Body["allowed"] != false {
		t.Errorf("an ARN with another path has the profile's tags: %s", a.Raw)
	}
}
