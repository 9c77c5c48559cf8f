package main

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/test/sweep"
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
		s.saveEnvFile(path, s.app(0, "create shop --key shop").out)
		rotated := write("rotate shop --json")
		s.app(1, "rotate shop --env-file "+path, "already has two")
		s.app(2, "rotate shop --cancel --yes --env-file "+path, "leave out --env-file")
		s.app(0, "rotate shop --finish --yes")
		s.app(1, "create shop --key shop --env-file "+path, "is complete")
		s.app(2, "create other --key shop --env-file "+path, "someone else's access key")
		s.app(0, "create shop --key shop --dry-run --env-file "+path)
		if files, _ := os.ReadDir(dir); len(files) != 1 || savedIn(path) != rotated || !s.works(rotated) {
			t.Errorf("the new access key is lost, or files are left: %v", files)
		}
		s.app(0, "delete shop --yes")
		const role = "create ci --key shop --subject a --issuer https://a.invalid"
		mustWork(t, os.Remove(path))
		if write(role).out != strings.ReplaceAll(s.app(0, role).out, "export ", "") {
			t.Error("the file has other variables than are printed")
		}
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
			"AWS_REGION=a\nPASSWORD=hunter2", "export AWS_REGION=a B=hunter2", "hunter2", "AWS_ACCESS_KEY_ID=" + s.env["AWS_ACCESS_KEY_ID"],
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

func TestAppEnvFileNamesReplacedSettings(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		path := filepath.Join(t.TempDir(), "shop.env")
		s.wantAbsent(s.app(0, "create shop --key shop --env-file "+path), "no longer")
		s.saveEnvFile(path, strings.ReplaceAll(savedIn(path).out, s.env["AWS_ENDPOINT_URL"], "https://a:hunter2@lb.invalid"))
		got := s.app(0, "rotate shop --env-file "+path, "no longer has AWS_ENDPOINT_URL=https://xxxxx@lb.invalid")
		s.wantAbsent(got, "hunter2", "AWS_REGION", "AWS_SECRET")
	})
}
