package commandtest

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestUserListNamesOtherIAMUsers(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "user create bob --auditor", "app create shop --key shop")
		before := s.kmsd(0, "user list --json")
		s.wantAbsent(before, "Not listed", "Warning")
		for name, path := range map[string]string{"a": "/", "b": "/kmsd-app/", "c": "/kmsd-user/"} {
			s.do("iam:CreateUser", appInput{"UserName": name, "Path": path}, nil)
			if after := s.kmsd(0, "user list --json", ":user"+path+name+"\n"); after.out != before.out {
				t.Errorf("the standard output has changed to %s", after.out)
			}
		}
	})
}

type listedCredential struct {
	Status            string
	Created, LastUsed time.Time
}

// listedCredentials runs a list, and returns the credentials by name.
func (s *appSite) listedCredentials(command string) map[string][]listedCredential {
	var list []struct {
		Name        string
		Credentials []listedCredential
	}
	decodeResult(s.t, s.kmsd(0, command+" list --json"), &list)
	byName := map[string][]listedCredential{}
	for _, entry := range list {
		byName[entry.Name] = entry.Credentials
	}
	return byName
}

func TestListsHaveEachCredential(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		now := func() time.Time {
			time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(5 * time.Second)))
			return time.Now().UTC()
		}
		auditor := s.kmsd(0, "user create eve --auditor")
		want := map[string][]listedCredential{}
		for command, rights := range map[string]string{"user": "--admin", "app": "--key shop"} {
			name := "=" + command // the credential report changes a name that looks like a formula
			old := listedCredential{Status: "Active", Created: now()}
			printed := s.kmsd(0, command+" create "+name+" "+rights)
			old.LastUsed = now()
			s.wantWorking(true, printed)
			next := listedCredential{Status: "Inactive", Created: now()}
			id := s.exportsOf(s.kmsd(0, command+" rotate "+name))["AWS_ACCESS_KEY_ID"]
			s.do("iam:UpdateAccessKey", appInput{"UserName": name, "AccessKeyId": id, "Status": "Inactive"}, nil)
			want[name] = []listedCredential{old, next}
		}
		job := s.app(0, "create ci --key shop --github o/r --branch main")
		want["ci"] = []listedCredential{{LastUsed: now()}}
		s.asJob(job, gitHubIssuer, "repo:o/r:ref:refs/heads/main", "", func() { s.kmsd(0, "whoami") })
		s.as(auditor, func() {
			got := s.listedCredentials("app")
			got["=user"] = s.listedCredentials("user")["=user"]
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
		})
		s.asUserDenied(`["iam:GetCredentialReport"]`, func() {
			s.wantAbsent(s.kmsd(0, "user list --json", "could not list the access keys", "iam:GetCredentialReport"), `"credentials"`)
			s.wantAbsent(s.line(0, "", "user list", `^NAME +CREATED +TEAMS +OTHER RIGHTS\n=user +2000-01-01T\S+ +- +admin\neve `), "Warning")
			s.wantAbsent(s.line(0, "", "app list", `^NAME +TYPE +CREATED +SUBJECT\n=app +user +2000-01-01T\S+ +-\nci `), "Warning")
		})
	})
}
