package clients_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/internal/awss3"
	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// startStore starts SeaweedFS, a store that speaks S3's protocol, with an empty bucket named
// "backups". It returns the variables by which tools of AWS find it, and a function that waits
// until the bucket exists.
func startStore(t *testing.T) (endpoint string, env []string, wait func()) {
	t.Helper()
	const id, secret = "AKIAI44QH8DHBEXAMPLE", "je7MtGbClwBF/2Zp9Utk/h3yCo8nvbEXAMPLEKEY"
	identities, err := json.Marshal(object{"identities": []object{{
		"name": "kmsd", "actions": []string{"Admin"}, "credentials": []object{{"accessKey": id, "secretKey": secret}},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	endpoint, _ = realcluster.StartSeaweedFS(t, string(identities))
	env = []string{"AWS_ENDPOINT_URL_S3=" + endpoint, "AWS_ACCESS_KEY_ID=" + id, "AWS_SECRET_ACCESS_KEY=" + secret, "AWS_REGION=us-east-1", "AWS_DEFAULT_REGION=us-east-1"}
	return endpoint, env, func() {
		await(t, "the store", func() bool {
			create := exec.CommandContext(t.Context(), preload(t, debianCLI).launcher, "--endpoint-url", endpoint, "s3", "mb", "s3://backups")
			create.Env = append(append(os.Environ(), env...), "AWS_MAX_ATTEMPTS=1")
			return create.Run() == nil
		})
	}
}

// await waits for a condition that may take as long as starting a server.
func await(t *testing.T, what string, is func() bool) {
	t.Helper()
	limit := time.Now().Add(2 * time.Minute)
	for tick := time.NewTicker(100 * time.Millisecond); !is(); <-tick.C {
		if time.Now().After(limit) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// openStores opens a client for each of the prefixes. The package reads the process's environment,
// so the calling test must not have called Parallel yet.
func openStores(t *testing.T, env []string, prefixes ...string) map[string]*awss3.Store {
	t.Helper()
	stores, ctx := map[string]*awss3.Store{}, t.Context()
	opened := t.Run("open", func(t *testing.T) { // restores the environment when it ends
		for _, v := range env {
			name, value, _ := strings.Cut(v, "=")
			t.Setenv(name, value)
		}
		for _, prefix := range prefixes {
			store, err := awss3.Open(ctx, "s3://backups/"+prefix)
			if err != nil {
				t.Fatal(err)
			}
			stores[prefix] = store
		}
	})
	if !opened {
		t.FailNow()
	}
	return stores
}

// TestStore writes single-part and multipart objects to a real store, and then has a node write a
// scheduled backup there.
func TestStore(t *testing.T) {
	endpoint, env, awaitStore := startStore(t)
	stores := openStores(t, env, "objects", "trail", "kmsd", "audit")
	t.Parallel()
	awaitStore()
	store := stores["objects"]
	for _, size := range []int{1, 8 << 20, 20 << 20} {
		want := bytes.Repeat([]byte("0123456789abcdefg"), size/17+1)[:size]
		u := store.Create(t.Context(), "object")
		if _, err := u.Write(want); err != nil {
			t.Fatal(err)
		}
		if err := u.Commit(); err != nil {
			t.Fatal(err)
		}
		get := exec.CommandContext(t.Context(), preload(t, debianCLI).launcher, "--endpoint-url", endpoint, "s3", "cp", "s3://backups/objects/object", "-")
		get.Env = append(os.Environ(), env...)
		if got, err := get.Output(); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d bytes came back as %d others: %v", size, len(got), err)
		}
	}

	testDigests(t, stores["trail"], env, endpoint)

	s := newSite(t)
	install := openDocument(t, manual.Install)
	install.run(t, s, prepareHost, "kms1", "admin")
	install.run(t, s, initFirstNode)
	install.run(t, s, setUpAdmin)
	node := s.hosts["kms1"].units["kmsd"]
	server := startRsyslog(t)
	node.env = append(append(node.env, env...), "KMSD_AUDIT_BUCKET=s3://backups/audit", "KMSD_AUDIT_SYSLOG="+server.address, "KMSD_AUDIT_SYSLOG_ROOTS="+server.ca)
	s.run(t, "kms1", "the setting", "sudo sed -i 's|dir: /var/backups/kmsd|dir: s3://backups/kmsd|' /etc/kmsd/kmsd.yaml\nsudo systemctl restart kmsd\n")
	var names []string
	await(t, "a backup", func() bool {
		var err error
		names, err = stores["kmsd"].List(t.Context(), "kmsd-")
		return err == nil && len(names) > 0
	})
	s.run(t, "admin", "the identity", "echo AGE-SECRET-KEY-1EXAMPLE >recovery.txt\n")
	wantShown(t, s.run(t, "admin", "the backup", strings.Join(env, " ")+" aws --endpoint-url "+endpoint+" s3 cp --quiet s3://backups/kmsd/"+names[0]+" kmsd.backup\n"+
		"kmsd backup verify kmsd.backup --recovery-identity recovery.txt\n"), `Decrypted +all secrets \(0 key materials`)

	testTargets(t, s, server, stores["audit"])
}

// testTargets kills the first node and also stops it gracefully. The bucket and the syslog server
// must have every record in its log.
func testTargets(t *testing.T, s *site, server *rsyslog, store *awss3.Store) {
	s.run(t, "admin", "some records", "for i in 1 2 3 4 5; do kmsd status --endpoint https://kms1.example.com:9400; done >/dev/null\n")
	h := s.hosts["kms1"]
	h.units["kmsd"].kill()
	s.run(t, "kms1", "the end", "sudo systemctl start kmsd\nsudo systemctl stop kmsd\n")
	names, err := store.List(t.Context(), "AWSLogs/123456789012/CloudTrail/us-east-1/")
	if err != nil {
		t.Fatal(err)
	}
	var stored bytes.Buffer
	for _, name := range names {
		content, _, err := store.Get(t.Context(), name)
		if err != nil {
			t.Fatal(err)
		}
		text, err := gzip.NewReader(content)
		if err == nil {
			_, err = stored.ReadFrom(text)
		}
		if err = errors.Join(err, content.Close()); err != nil {
			t.Fatal(err)
		}
	}
	files, err := filepath.Glob(h.path("/var/lib/kmsd/audit/audit-*.jsonl"))
	if err != nil || len(files) == 0 {
		t.Fatalf("there are the files %q, %v", files, err)
	}
	records := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range bytes.Lines(text) {
			records++
			line = bytes.TrimSuffix(line, []byte("\n"))
			await(t, "a record on the syslog server", func() bool { return strings.Contains(server.messages(), string(line)) })
			if !bytes.Contains(stored.Bytes(), line) {
				t.Errorf("the bucket lacks %s", line)
			}
		}
	}
	if records < 6 {
		t.Errorf("the log has %d records", records)
	}
}
