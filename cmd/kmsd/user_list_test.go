package main

import "testing"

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
