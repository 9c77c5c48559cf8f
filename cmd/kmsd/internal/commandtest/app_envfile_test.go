package commandtest

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// savedIn returns a file's text as if a command had printed it. That of a missing file is empty.
func savedIn(path string) result {
	text, _ := os.ReadFile(path)
	return result{out: string(text)}
}

func (s *appSite) saveEnvFile(path, text string) {
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		s.t.Fatal(err)
	}
}

func TestAppEnvFile(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		dir := t.TempDir()
		path := filepath.Join(dir, "shop.env")
		write := func(line string) result {
			t.Helper()
			got := s.app(0, line+" --env-file "+path, "Wrote the variables to "+path)
			saved := savedIn(path)
			if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 || !regexp.MustCompile(`^(\w+=[^'"\n]*\n)+$`).MatchString(saved.out) {
				t.Fatalf("%s: got %v, %v with %s", line, info, err, saved.out)
			}
			secret := s.exportsOf(saved)["AWS_SECRET_ACCESS_KEY"]
			if strings.Contains(got.out, "AWS_") || (secret != "" && strings.Contains(got.out+got.err, secret)) {
				t.Errorf("%s has printed %+v", line, got)
			}
			return saved
		}
		mustWork(t, os.WriteFile(path, []byte(strings.NewReplacer("export ", "", "'", "").Replace(s.app(0, "create shop --key shop").out)), 0o600))
		rotated := write("rotate shop --json")
		s.app(1, "rotate shop --env-file "+path, "already has two")
		s.app(2, "rotate shop --cancel --yes --env-file "+path, "leave out --env-file")
		s.app(0, "rotate shop --finish --yes")
		s.app(1, "create shop --key shop --env-file "+path, "is complete")
		s.app(2, "create other --key shop --env-file "+path, "someone else's access key")
		s.app(1, "create shop --key shop --dry-run --env-file "+path, "is complete")
		if files, _ := os.ReadDir(dir); len(files) != 1 || savedIn(path) != rotated || !s.works(rotated) {
			t.Errorf("the new access key is lost, or files are left: %v", files)
		}
		s.app(0, "delete shop --yes")
		const role = "create ci --key shop --subject a --issuer https://a.invalid"
		mustWork(t, os.Remove(path))
		if write(role).out != strings.ReplaceAll(s.app(0, role).out, "export ", "") {
			t.Error("the file has other variables than are printed")
		}
		s.app(2, "create shop --key shop --env-file "+path, "the credential of a role")
		mustWork(t, os.Remove(path))
		if !s.works(write("create shop --key shop")) {
			t.Error("the first access key does not work")
		}
	})
}

func TestAppEnvFileIsCheckedFirst(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		dir := t.TempDir()
		path := filepath.Join(dir, "shop.env")
		refused := func(flags, text string) {
			t.Helper()
			if got := s.app(2, "create shop --key shop --env-file="+flags, text); got.out != "" || strings.Contains(got.err, "hunter2") {
				t.Errorf("%s: got %+v", flags, got)
			}
		}
		for _, text := range []string{
			"AWS_ACCESS_KEY_ID=AKIAOFANOTHERCLUSTER", "AWS_ACCESS_KEY_ID=hunter2", "AWS_ACCESS_KEY_ID=hunter2\nAWS_ACCESS_KEY_ID=",
			"AWS_SECRET_ACCESS_KEY=hunter2", "export A=b AWS_SECRET_ACCESS_KEY=hunter2", "AWS_SESSION_TOKEN=a B=hunter2", "AWS_ACCESS_KEY_ID=" + s.env["AWS_ACCESS_KEY_ID"],
		} {
			s.saveEnvFile(path, text)
			refused(path, "would be lost")
			if savedIn(path).out != text {
				t.Errorf("%q was replaced", text)
			}
		}
		if err := errors.Join(os.Symlink(path, dir+"/link"), os.Symlink(s.root.Target().CABundle, dir+`/c\a`)); err != nil {
			t.Fatal(err)
		}
		refused("", "--env-file")
		refused("-", "needs a file name")
		refused(dir, "a directory")
		refused(dir+"/link", "a link")
		s.saveEnvFile(dir+"/wide", "\xff\xfeA\x00=\x00")
		refused(dir+"/wide", "UTF-16")
		for text, cause := range map[string]string{
			"-----BEGIN CERTIFICATE-----\nabc=\n": "NAME=value", "# c\n{\"a\": 1}": "NAME=value", "a: b\n": "NAME=value", "A=b\\\n": "backslash",
			`A="b #c" AWS_ACCESS_KEY_ID=d`: "beside other text", "AWS_ACCESS_KEY_ID=a b # c": "beside other text",
		} {
			s.saveEnvFile(dir+"/other", text)
			refused(dir+"/other", cause)
		}
		mustWork(t, os.Link(path, dir+"/second"))
		refused(dir+"/second", "a link")
		refused(dir+"/absent/new", "no such file")
		refused(dir+"/new --ca-bundle "+dir+`/c\a`, "cannot hold AWS_CA_BUNDLE")
		s.wantNoIdentities()
	})
}

func TestAppEnvFileSurvivesInterruptions(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		c := newAppCutter(s)
		path := filepath.Join(t.TempDir(), "shop.env")
		c.app(0, "create shop --key shop --env-file "+path)
		for step, done := 0, false; !done; step++ {
			done = c.cut(step, "rotate shop --env-file "+path).code == 0
			id := c.exportsOf(savedIn(path))["AWS_ACCESS_KEY_ID"]
			c.run("app", "rotate", "shop", "--finish", "--yes")
			c.app(0, "show shop", id+" (active")
			c.app(0, "rotate shop --env-file "+path)
			c.app(0, "rotate shop --finish --yes")
			c.wantKeys(step, savedIn(path))
		}
	})
}

func TestAppEnvFileKeepsOtherLines(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		path := filepath.Join(t.TempDir(), "shop.env")
		first := s.exportsOf(s.app(0, "create shop --key shop"))
		if first["NODE_EXTRA_CA_CERTS"] == "" || first["NODE_EXTRA_CA_CERTS"] != first["AWS_CA_BUNDLE"] {
			t.Error("Node.js would not trust the CA")
		}
		id := first["AWS_ACCESS_KEY_ID"]
		// In each pair of texts, ID and SECRET stand for the old and the new access key.
		for _, c := range [][2]string{
			{"# mine\nAWS_ENDPOINT_URL=https://lb\nAWS_CA_BUNDLE=/etc/ca\nAWS_ACCESS_KEY_ID=ID\nAWS_SECRET_ACCESS_KEY=SECRET\nAWS_SESSION_TOKEN=old\nA='b c'"},
			{"\ufeffAWS_ACCESS_KEY_ID = ID\r\n\r\nAWS_ENDPOINT_URL_KMS=https://lb\r\n  export AWS_SECRET_ACCESS_KEY=SECRET\r\n"},
			{"AWS_ENDPOINT_URL=https://lb\nAWS_ACCESS_KEY_ID=ID # for kmsd\nAWS_SECRET_ACCESS_KEY=SECRET\t#it's new\nA=b # not AWS_ROLE_ARN=c\n"},
			{
				"\ufeffAWS_ACCESS_KEY_ID= # fill in\r\nAWS_SECRET_ACCESS_KEY=\r\nAWS_SESSION_TOKEN='old' # a day\r\nAWS_ENDPOINT_URL=https://lb",
				"\ufeff# fill in\r\nAWS_ACCESS_KEY_ID=ID\r\nAWS_SECRET_ACCESS_KEY=SECRET\r\n# a day\r\nAWS_SESSION_TOKEN=\r\nAWS_ENDPOINT_URL=https://lb",
			},
			{"AWS_ENDPOINT_URL=https://lb\r\nA=b", "AWS_ENDPOINT_URL=https://lb\r\nA=b\r\nAWS_ACCESS_KEY_ID=ID\r\nAWS_SECRET_ACCESS_KEY=SECRET\r\n"},
		} {
			s.saveEnvFile(path, strings.NewReplacer("=ID", "="+id, "= ID", "= "+id).Replace(c[0]))
			mustWork(t, os.Chmod(path, 0o664))
			s.app(0, "rotate shop --env-file "+path, "Removed the access that all other users had")
			s.app(0, "rotate shop --finish --yes")
			got := savedIn(path).out
			newID := regexp.MustCompile(`AKIA\w{16}`).FindString(got)
			got = regexp.MustCompile(`(SECRET_ACCESS_KEY=)\S{40}`).ReplaceAllString(strings.Replace(got, newID, "ID", 1), "${1}SECRET")
			want := strings.Replace(cmp.Or(c[1], c[0]), "TOKEN=old", "TOKEN=", 1)
			if info, err := os.Stat(path); err != nil || info.Mode() != 0o660 || got != want || newID == id {
				t.Errorf("got %q, %v; want %q with the mode 0660 and a new key", got, err, want)
			}
			id = newID
		}
		s.saveEnvFile(path, "AWS_REGION="+testRegion+"\nAWS_ENDPOINT_URL=\nPASSWORD=hunter2\n")
		s.app(0, "rotate shop --env-file "+path)
		if saved := savedIn(path); !s.works(saved) || !strings.Contains(saved.out, "\nPASSWORD=hunter2\n") {
			t.Errorf("a file without an endpoint became %q", saved.out)
		}
	})
}

func TestAppRotateWarnsOfKeptProfile(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		path := filepath.Join(t.TempDir(), "shop.env")
		s.saveEnvFile(path, "AWS_PROFILE=dev\n")
		s.kmsd(0, "app create shop --no-rights --env-file "+path)
		s.kmsd(0, "app rotate shop --env-file "+path, "keeps its AWS_PROFILE")
	})
}

func TestAppEnvFileWarnsOfOldKeys(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		path := filepath.Join(t.TempDir(), "shop.env")
		const added = "other AWS clients would use the added AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_ENDPOINT_URL"
		// In the texts, OLD stands for the application's access key.
		for i, c := range []struct {
			before, command, text string
			lines                 []int
			warnsOfAdded          bool
		}{
			{"", "revoke NAME --yes", "KMS_URL=a\nKMS_ID=OLD\nKMS_SECRET=hunter2\n", []int{2}, true},
			{"", "rotate NAME --json", "export KMS_ID='OLD'\r\n\r\nexport URL=kms://OLD:hunter2@host", []int{1, 3}, true},
			{"app revoke NAME --yes", "rotate NAME", "KMS_ID=OLD\n", []int{1}, true},
			{"untag", "rotate NAME", "KMS_ID=OLD\n", []int{1}, true},
			{"", "rotate NAME", "AWS_ACCESS_KEY_ID=OLD\nAWS_SECRET_ACCESS_KEY=a\nAWS_ENDPOINT_URL=https://lb\nCOPY=OLD\n", []int{4}, false},
			{"", "revoke NAME --yes", "AWS_ACCESS_KEY_ID=OLD\nAWS_SECRET_ACCESS_KEY=HIDDEN\nAWS_ENDPOINT_URL=https://lb\nDSN=a?s=HIDDEN\n", []int{4}, false},
			{"", "rotate NAME", " # OLD\nAWS_ACCESS_KEY_ID=OLD # OLD\nS3_ID=AKIAAAAAAAAAAAAAAAAA\n", nil, false},
		} {
			name := fmt.Sprint("app", i)
			old := s.app(0, "create "+name+" --key shop")
			secret := s.exportsOf(old)["AWS_SECRET_ACCESS_KEY"]
			fill := strings.NewReplacer("NAME", name, "OLD", s.keyID(old), "HIDDEN", secret).Replace
			if c.before == "untag" {
				s.do("iam:UntagUser", appInput{"UserName": name, "TagKeys": []string{"kmsd:app-key"}}, nil)
			} else if c.before != "" {
				s.kmsd(0, fill(c.before))
			}
			s.saveEnvFile(path, fill(c.text))
			got := s.app(0, fill(c.command)+" --env-file "+path, "Wrote the variables")
			s.wantAbsent(got, "hunter2", secret, "another access key")
			for _, line := range c.lines {
				s.wantPrinted(got, 0, fmt.Sprintf("Warning: line %d still has the old (secret access key|access key %s)", line, s.keyID(old)))
			}
			if strings.Count(got.err, "the comment in line") != strings.Count(c.text, "# OLD") {
				t.Errorf("%q: got %s", c.text, got.err)
			}
			if strings.Count(got.err, "still has") != len(c.lines) || strings.Contains(got.err, added) != c.warnsOfAdded {
				t.Errorf("%q: got %s", c.text, got.err)
			}
			if strings.Contains(c.command, "--json") && !strings.Contains(got.out, "still has") {
				t.Errorf("the JSON lacks the warning: %s", got.out)
			}
		}

		s.saveEnvFile(path, "S3_ID=AKIAAAAAAAAAAAAAAAAA\n")
		s.wantAbsent(s.app(0, "create shop --key shop --env-file "+path), "Warning")
		s.saveEnvFile(path, "KMS_ID="+s.keyID(savedIn(path))+"\n")
		s.all(0, "app rotate shop", "app rotate shop --finish --yes", "app rotate shop", "app rotate shop --finish --yes")
		s.app(0, "revoke shop --yes --env-file "+path, "line 1 has another access key", added)
	})
}

func TestAppEnvFileWarnsOfKeptLines(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		path := filepath.Join(t.TempDir(), "shop.env")
		otherCA := s.newLoginProvider().caFile
		bothCAs := filepath.Join(t.TempDir(), "both.pem")
		s.saveEnvFile(bothCAs, savedIn(otherCA).out+savedIn(s.created.CAFile).out)
		for i, c := range []struct{ old, warning, line string }{
			{"AWS_CA_BUNDLE=" + otherCA, "AWS_CA_BUNDLE, which lacks the cluster's CA", otherCA},
			{"NODE_EXTRA_CA_CERTS=" + otherCA, "NODE_EXTRA_CA_CERTS, which lacks the cluster's CA", otherCA},
			{"AWS_CA_BUNDLE=/absent", "names no file", "=/absent\n"},
			{"AWS_CA_BUNDLE=" + bothCAs + "\nNODE_EXTRA_CA_CERTS=" + bothCAs, "", bothCAs},
			{"AWS_PROFILE=dev", "keeps its AWS_PROFILE", "=dev\n"},
			{"AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=True", "may call AWS", "=True\n"},
			{"AWS_USE_FIPS_ENDPOINT=false\nAWS_PROFILE=\nAWS_ENDPOINT_URL_S3=https://objects", "", "=false\n"},
			{"KMSD_ENDPOINT=https://other", "keeps its KMSD_ENDPOINT", "=https://other\n"},
			{"AWS_ROLE_ARN=other\nAWS_ENDPOINT_URL=https://other", "did not get AWS_CA_BUNDLE", "=https://other\n"},
			{"AWS_ENDPOINT_URL=" + s.env["AWS_ENDPOINT_URL"] + "/", "", "\nAWS_CA_BUNDLE=/"},
			{"export DB=1\n", "", "\nexport AWS_ACCESS_KEY_ID=AKIA"},
			{"A=1\nexport DB=1\n", "", "\nAWS_SECRET_ACCESS_KEY="},
			{"A=1\nexport AWS_ACCESS_KEY_ID=\n", "", "\nexport AWS_SECRET_ACCESS_KEY="},
			{"AWS_ENDPOINT_URL= # fill in\n", "", "AWS_ENDPOINT_URL=https://"},
			{"AWS_ENDPOINT_URL=\"\" # fill in\n", "", "AWS_ENDPOINT_URL=https://"},
			{"AWS_ACCESS_KEY_ID= \n", "", "AWS_ACCESS_KEY_ID=AKIA"},
			{"AWS_ENDPOINT_URL=" + s.env["AWS_ENDPOINT_URL"] + "\n", "", "\nAWS_CA_BUNDLE=/"},
			{"AWS_ENDPOINT_URL=https://objects\n", "keeps its AWS_ENDPOINT_URL,", "=https://objects\n"},
			{"AWS_ENDPOINT_URL_SSM=https://lb\nAWS_SESSION_TOKEN=old\n", "nor AWS_ENDPOINT_URL_KMS, so those calls go to AWS", "=https://lb\n"},
			{"AWS_REGION=ap-south-1 # Mumbai\n", "keeps its AWS_REGION", "\nAWS_DEFAULT_REGION=ap-south-1\n"},
			{"AWS_REGION=${REGION}\n", "keeps its AWS_REGION", "\nAWS_DEFAULT_REGION=" + testRegion + "\n"},
		} {
			s.saveEnvFile(path, c.old)
			got := s.app(0, fmt.Sprintf("create app%d --no-rights --json --env-file %s", i, path), c.warning)
			if !strings.Contains(got.out, c.warning) {
				t.Errorf("%q: the JSON lacks the warning: %s", c.old, got.out)
			}
			if saved := savedIn(path).out; !strings.Contains(saved, c.line) || strings.Contains(got.err, "Warning") != (c.warning != "") {
				t.Errorf("%q became %q, with %q", c.old, saved, got.err)
			}
		}
	})
}

func TestAppEnvFileKeepsItsOwner(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		dir := t.TempDir()
		path := filepath.Join(dir, "shop.env")
		s.saveEnvFile(path, "")
		uid, gid := os.Geteuid(), os.Getegid()
		if uid == 0 { // only root can give a file away
			uid, gid = 1234, 5678
			mustWork(t, errors.Join(os.Chown(path, uid, gid), os.Chmod(dir, 0o777)))
			s.app(2, "create shop --key shop --env-file "+path, "anyone could have put it")
			s.wantNoIdentities()
		}
		mustWork(t, os.Chmod(dir, 0o755))
		got := s.app(0, "create shop --key shop --env-file "+path)
		if strings.Contains(got.err, "If the file's owner cannot read that") != (uid != os.Geteuid()) {
			t.Errorf("the note about the CA is wrong for the owner %d: %s", uid, got.err)
		}
		info, err := os.Stat(path)
		mustWork(t, err)
		if owner := info.Sys().(*syscall.Stat_t); int(owner.Uid) != uid || int(owner.Gid) != gid || info.Mode() != 0o640 {
			t.Errorf("got %d:%d with the mode %v", owner.Uid, owner.Gid, info.Mode())
		}
	})
}
