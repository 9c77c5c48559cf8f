package machine

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

const serviceUID = 54321

// An installation has a data directory that belongs to the service's user, and a KMS and a bucket that refuse.
type installation struct {
	t         *testing.T
	dir, data string
	remote    refuser
	url       string
}

func install(t *testing.T) *installation {
	if os.Geteuid() != 0 {
		testhost.Lacks(t, "root")
	}
	in := &installation{t: t, dir: t.TempDir()}
	in.data = filepath.Join(in.dir, "data")
	for dir := in.dir; strings.HasPrefix(dir, os.TempDir()+"/"); dir = filepath.Dir(dir) {
		mustWork(t, os.Chmod(dir, 0o755))
	}
	mustWork(t, errors.Join(os.Mkdir(in.data, 0o700), os.Chown(in.data, serviceUID, serviceUID)))
	if OwnerOf(in.data).CheckAccess(unix.X_OK, in.data) != nil {
		testhost.Lacks(t, "a temporary directory that other users can enter")
	}
	server := httptest.NewServer(&in.remote)
	t.Cleanup(server.Close)
	in.url = server.URL
	return in
}

// writeProfile writes a profile whose program returns its own user ID as the access key.
func (in *installation) writeProfile(path string, owner int) string {
	program := filepath.Join(in.dir, "credentials")
	script := "#!/bin/sh\necho '{\"Version\":1,\"SecretAccessKey\":\"s\",\"AccessKeyId\":\"uid'$(id -u)'\"}'\n"
	profile := "[default]\nregion=us-east-1\nmax_attempts=1\nendpoint_url=" + in.url + "\ncredential_process=" + program + "\n"
	syscall.Umask(0o022) // a change of the user makes it strict
	mustWork(in.t, errors.Join(
		os.WriteFile(program, []byte(script), 0o755), os.MkdirAll(filepath.Dir(path), 0o755),
		os.WriteFile(path, []byte(profile), 0o600), os.Chown(path, owner, owner),
	))
	return path
}

// wantCallsAs checks as which user the seal and the bucket get their credentials.
func (in *installation) wantCallsAs(uid int, s *Service) {
	in.t.Helper()
	in.remote.requests = nil
	sealErr, bucketErr := callBoth(in.t, s)
	if got := strings.Count(strings.Join(in.remote.requests, "\n")+"\n", fmt.Sprintf(" uid%d\n", uid)); got != 2 {
		in.t.Errorf("want two requests as %d, got %q\n%v\n%v", uid, in.remote.requests, sealErr, bucketErr)
	}
	if os.Geteuid() != 0 {
		in.t.Fatal("the command is no longer root")
	}
}

func TestServicesProgramRunsAsItsUser(t *testing.T) {
	in := install(t)
	profile := in.writeProfile(filepath.Join(in.dir, "aws.conf"), serviceUID)
	file := configWith(t, "AWS_CONFIG_FILE="+profile)
	setCallers(t, "")
	in.writeProfile(filepath.Join(os.Getenv("HOME"), ".aws/config"), 0)
	for _, role := range []Role{Checker, Repairer, Client, Administrator} {
		in.wantCallsAs(serviceUID, FindService(streams(), file, in.data, role))
		in.wantCallsAs(serviceUID, FindService(streams(), file, in.data, role).ForRestore())
	}
	in.wantCallsAs(serviceUID, FindService(streams(), file, filepath.Join(in.dir, "missing"), Checker))

	// The user can replace the node's files, but that must not make the node look like root's.
	mustWork(t, os.Symlink("/", filepath.Join(in.data, "node.json")))
	mustWork(t, os.Chown(in.writeProfile(profile, 0), 0, serviceUID))
	mustWork(t, os.Chmod(profile, 0o640))
	in.wantCallsAs(serviceUID, FindService(streams(), file, in.data, Repairer))
}

func TestServicesHomeDirectory(t *testing.T) {
	in := install(t)
	setCallers(t, "AWS_ACCESS_KEY_ID=admin AWS_SECRET_ACCESS_KEY=a AWS_ENDPOINT_URL="+in.url)
	in.writeProfile(filepath.Join(in.data, ".aws/config"), serviceUID)
	user := OwnerOf(in.data)
	user.home = in.data
	in.wantCallsAs(serviceUID, user.Service(streams(), configWith(t, ""), Administrator))
}

func TestRootsOwnProfiles(t *testing.T) {
	in := install(t)
	file := configWith(t, "")
	setCallers(t, "")
	in.writeProfile(filepath.Join(os.Getenv("HOME"), ".aws/config"), 0)
	in.wantCallsAs(0, FindService(streams(), file, in.data, Checker).ForRestore())
	if s := FindService(streams(), file, in.data, Repairer); s.user == nil {
		t.Error("the node's seal would be opened with root's profile")
	}

	if s := FindService(streams(), configWith(t, serviceKey+"AWS_CA_BUNDLE=/ca"), in.data, Checker); s.ForRestore().user == nil {
		t.Error("the service's key would be used with root's profile")
	}

	roots := in.writeProfile(filepath.Join(in.dir, "root.conf"), 0)
	setCallers(t, "AWS_SHARED_CREDENTIALS_FILE="+roots)
	if s := FindService(streams(), configWith(t, "AWS_CONFIG_FILE="+roots), in.data, Repairer); s.user == nil {
		t.Error("the service's profiles would be used as root")
	}
	setCallers(t, "AWS_CONFIG_FILE="+roots)
	in.wantCallsAs(0, FindService(streams(), file, in.data, Repairer))

	// The service's user could have put these in place, although it cannot read them.
	hidden := in.writeProfile(filepath.Join(in.dir, "aws.conf"), serviceUID)
	link := filepath.Join(in.data, "link")
	rootsLink := filepath.Join(in.dir, "link")
	shared := in.writeProfile(filepath.Join(in.dir, "shared.conf"), 0)
	mustWork(t, errors.Join(os.Chmod(hidden, 0), os.Symlink(roots, link), os.Symlink(hidden, rootsLink), os.Chmod(shared, 0o666)))
	for _, list := range []string{
		"AWS_CONFIG_FILE=" + hidden,
		"AWS_CONFIG_FILE=" + link,
		"AWS_CONFIG_FILE=" + hidden + " AWS_SHARED_CREDENTIALS_FILE=" + roots,
		"AWS_CONFIG_FILE=" + rootsLink + " AWS_SHARED_CREDENTIALS_FILE=" + roots,
		"AWS_CONFIG_FILE=" + shared + " AWS_SHARED_CREDENTIALS_FILE=" + roots,
	} {
		setCallers(t, list)
		if s := FindService(streams(), file, in.data, Repairer); s.user == nil || s.ForRestore().user == nil {
			t.Errorf("with %s, the command would stay root", list)
		}
	}
}

// The SDK would continue in the background, when the command is root again.
func TestCanceledLookupEndsAsTheServicesUser(t *testing.T) {
	in := install(t)
	setCallers(t, "")
	s := FindService(streams(), configWith(t, "AWS_CONFIG_FILE="+in.writeProfile(filepath.Join(in.dir, "aws.conf"), serviceUID)), in.data, Checker)
	var cfg aws.Config
	mustWork(t, s.Do(func() (err error) {
		cfg, err = s.loadAWSConfig(t.Context())
		return err
	}))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if found, err := cfg.Credentials.Retrieve(ctx); found.AccessKeyID != fmt.Sprint("uid", serviceUID) {
		t.Errorf("got %q, %v", found.AccessKeyID, err)
	}
}

func TestSilentSTSTimesOutAsTheServicesUser(t *testing.T) {
	in := install(t)
	wantSilentSTSToTimeOut(t, in.dir, in.data, serviceUID)
}

// The service may have an instance role, and then nothing shows that it has credentials of its own.
func TestAdministratorsKeyIsNotTheServices(t *testing.T) {
	in := install(t)
	setCallers(t, "AWS_ACCESS_KEY_ID=admin AWS_CA_BUNDLE=ca")
	if own := FindService(streams(), configWith(t, ""), in.data, Administrator).own; own.has(isForCluster) {
		t.Errorf("got %q", own.only(isForCluster))
	}
}

// The unit may give the service its key in another way.
func TestVariablesByHandWithoutAFile(t *testing.T) {
	in := install(t)
	user := OwnerOf(in.data)
	user.home = in.data
	mustWork(t, os.Mkdir(filepath.Join(in.data, ".aws"), 0o755))
	mustWork(t, os.WriteFile(filepath.Join(in.data, ".aws/config"), []byte("[default]\noutput=json\n"), 0o644))
	setCallers(t, serviceKey+"AWS_ENDPOINT_URL_KMS=kms AWS_CA_BUNDLE=ca")
	for _, role := range []Role{Checker, Repairer, Client, Administrator} {
		s := user.Service(streams(), configWith(t, ""), role)
		if s.own["AWS_ACCESS_KEY_ID"] != "service" || s.own["AWS_REGION"] == "" || s.own["AWS_CA_BUNDLE"] == "" {
			t.Errorf("role %d: got %q", role, s.own.only(isAWSOrProxy))
		}
	}
}

func TestPINThatOnlyRootReads(t *testing.T) {
	in := install(t)
	setCallers(t, "")
	roots, users := filepath.Join(in.dir, "pin"), filepath.Join(in.data, "pin")
	mustWork(t, errors.Join(os.WriteFile(roots, nil, 0o600), os.Symlink(roots, users), os.Lchown(users, serviceUID, serviceUID)))
	s := FindService(streams(), configWith(t, "HSM_A="+in.dir+"/hsm.conf HSM_B=/lib:"+in.data+"/lib"), in.data, Checker)
	for pin, want := range map[string]string{
		roots: fmt.Sprint(0, true, false),
		users: fmt.Sprint(serviceUID, true, true),
	} {
		mustWork(t, s.ForPIN(pin).Do(func() error {
			if got := fmt.Sprint(os.Geteuid(), os.Getenv("HSM_A") != "", os.Getenv("HSM_B") != ""); got != want {
				t.Errorf("%s: the user and the two variables are %s, want %s", pin, got, want)
			}
			return nil
		}))
	}
}

// A command that stays root writes into the service's directories, so the service must not be able to cause that.
func TestServiceCannotKeepACommandRoot(t *testing.T) {
	in := install(t)
	roots, own, link := filepath.Join(in.data, "roots"), filepath.Join(in.data, "own"), filepath.Join(in.data, "node.json")
	mustWork(t, errors.Join(os.WriteFile(roots, nil, 0o600), os.WriteFile(own, nil, 0), os.Chown(own, serviceUID, serviceUID)))
	if NodeOwner(in.data) == nil {
		t.Fatal("without its file, the node is root's")
	}
	mustWork(t, errors.Join(os.Symlink(roots, link), os.Lchown(link, serviceUID, serviceUID)))
	user := NodeOwner(in.data)
	if user == nil {
		t.Fatal("with a link, the node is root's")
	}
	if err := user.WhyOnlyRoot(unix.R_OK, own, link); err != nil {
		t.Error(err)
	}
	if user.WhyOnlyRoot(unix.R_OK, roots) == nil {
		t.Error("root's file needs no root")
	}
}

func TestKeepOwner(t *testing.T) {
	in := install(t)
	others := t.TempDir()
	mustWork(t, os.Chown(others, serviceUID+1, 0))
	for dir, isGiven := range map[string]bool{in.data: true, in.dir: false, others: false} {
		f, err := durable.Create(filepath.Join(dir, "undo"))
		mustWork(t, err)
		KeepOwner(f, in.data)
		if owner := OwnerOf(f.Name()); (owner != nil) != isGiven {
			t.Errorf("in %s, the file belongs to %v", dir, owner)
		}
		f.Abort()
	}
}
