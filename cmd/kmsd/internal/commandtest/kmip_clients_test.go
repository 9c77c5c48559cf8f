package commandtest

import (
	"bytes"
	"crypto/elliptic"
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/service/kmipapi/kmipcert"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// The client's files stay unchanged, except for the rotation of the KMIP CA at the end.
func TestKMIPClientOutlivesTheCluster(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		backups := t.TempDir()
		n := startKMIPNode(t, "--backup-dir", backups, "--backup-within=1m")
		identity := n.writeFile([]byte(n.created.RecoveryIdentity), n.dir, "identity")
		db := n.newDatabase("db")
		time.Sleep(70 * time.Second)
		late := db // only the client's own creation can cause the next backup
		late.dir, _ = n.createClient("late", "--group=db")
		time.Sleep(70 * time.Second)
		files, _ := filepath.Glob(filepath.Join(backups, "*.backup"))
		backup := n.writeFile(n.readFile(slices.Max(files)), n.dir, "kept.backup")

		n.must("rotate-ca", "--data", n.data)
		n.must("rotate-ca", "--finish", "--yes", "--data", n.data)
		n.writeFile([]byte(n.must("ca", "--data", n.data).out), n.created.CAFile)
		time.Sleep(5 * time.Second) // until the API has its new certificate
		n.wantStart(db, "after the API CA's rotation")
		n.wantKMIPOnAFollower(db)
		n.must("rotate-root", "--data", n.data)
		until(t, "the root key's rotation", func() bool { return !strings.Contains(n.ask("status").out, "being replaced") })

		n.must("backup", "verify", backup, "--recovery-identity", identity)
		n.must("kmip", "client", "revoke", "late", "--yes")
		n.must("restore", backup, "--recovery-identity", identity, "--remove-newer", "--undo-revocations", "--yes", "--data", n.data)
		n.wantStart(late, "after a restore")

		n.stop()
		n.must("recover", "--yes", "--config", n.config)
		n.serveKMIP()
		n.wantStart(db, "after a recovery")
		n.stop()

		fresh := &kmipNode{testNode: newSimulatedNode(t)}
		fresh.init("--from-backup", backup, "--recovery-identity", identity)
		fresh.serveKMIP()
		fresh.wantStart(db, "in a new cluster")
		fresh.wantStart(late, "in a new cluster")

		fresh.must("kmip", "rotate-ca", "--data", fresh.data)
		fresh.writeFile([]byte(fresh.must("kmip", "ca", "--data", fresh.data).out), db.dir, "ca.pem")
		fresh.wantStart(db, "with both KMIP CAs")
		fresh.wantStart(late, "before the KMIP CA's rotation ends")
		finished := fresh.must("kmip", "rotate-ca", "--finish", "--yes", "--data", fresh.data)
		fresh.wantPrinted(finished, 0, "Replace every client's ca.pem with the output of kmsd kmip ca")
		fresh.writeFile([]byte(fresh.must("kmip", "ca", "--data", fresh.data).out), db.dir, "ca.pem")
		fresh.wantStart(db, "with a certificate from the former KMIP CA")
		if _, err := fresh.connect(late.dir).get(db.id); err == nil || !strings.Contains(err.Error(), "unknown authority") {
			t.Errorf("a client that trusts only the former KMIP CA: %v", err)
		}
	})
}

// wantKMIPOnAFollower adds a node, reads and writes through it, and removes it, which rotates the
// cluster CA.
func (n *kmipNode) wantKMIPOnAFollower(db database) {
	n.t.Helper()
	follower := &kmipNode{testNode: n.neighbor()}
	if got := follower.join(strings.TrimSpace(n.ask("token", "create").out), n.clusterAddr); got.code != cli.ExitOK {
		n.t.Fatalf("join: %+v", got)
	}
	follower.serveKMIP()
	follower.wantStart(db, "on a follower")
	if _, err := follower.connect(db.dir).create(); err != nil {
		n.t.Errorf("a write on a follower: %v", err)
	}
	before := n.readFile(n.data, "tls", "ca.pem")
	follower.run("leave", "--yes", "--data", follower.data)
	until(n.t, "the cluster CA's rotation", func() bool { return !bytes.Contains(n.readFile(n.data, "tls", "ca.pem"), before) })
	n.wantStart(db, "after the cluster CA's rotation")
}

func TestKMIPClientCommands(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := startKMIPNode(t, "--metrics-listen", kmipMetrics)
		n.wantRenewalAndRevocation()
		n.wantFailedCreationLeavesNothing()
		n.wantProductSettings()
		n.wantOperatorsCertificate()
		n.wantOwnCredentialsRequested()
	})
}

// wantOwnCredentialsRequested checks that tenants are not sent to the operator account.
func (n *kmipNode) wantOwnCredentialsRequested() {
	delete(n.env, "AWS_ACCESS_KEY_ID")
	for _, command := range []string{"client list", "object list", "client create nas --key=alias/db"} {
		got := n.run(strings.Fields("kmip " + command)...)
		if got.code != cli.ExitUsage || !strings.Contains(got.err, "needs your credentials") {
			n.t.Errorf("%s without credentials: %+v", command, got)
		}
	}
}

const kmipMetrics = "127.0.0.1:9600" // on the simulated network

// daysToKMIPExpiry reads the metric that the alert uses.
func (n *kmipNode) daysToKMIPExpiry() float64 {
	at, _ := strconv.ParseFloat(submatches(`\nkmsd_kmip_client_certificate_expiry_timestamp_seconds (\S+)`, n.scrape()), 64)
	return math.Round(time.Until(time.Unix(int64(at), 0)).Hours() / 24)
}

func (n *kmipNode) wantOperatorsCertificate() {
	db := n.newDatabase("backup-server")
	caFile, certFile, keyFile := testkit.WriteServerCertificate(n.t, n.t.TempDir())
	n.stop()
	n.serveKMIP("--kmip-cert", certFile, "--kmip-key", keyFile)
	n.writeFile(n.readFile(caFile), db.dir, "ca.pem")
	n.wantStart(db, "with kmip.cert")
}

// kmipFixes returns the commands that kmsd status offers for its warnings about KMIP.
func (n *kmipNode) kmipFixes() (out string) {
	var status admin.GetStatusResponse
	if err := json.Unmarshal([]byte(n.ask("status", "--json").out), &status); err != nil {
		n.t.Fatal(err)
	}
	for _, fix := range status.Fixes {
		if strings.Contains(fix.Warning, ":kmip-client/db expires at ") {
			out += fix.Command
		}
	}
	return out
}

func (n *kmipNode) wantRenewalAndRevocation() {
	t := n.t
	wantFix := func(want string) {
		t.Helper()
		if got := n.kmipFixes(); !regexp.MustCompile("^" + want + "$").MatchString(got) {
			t.Errorf("status offers %q, want %q", got, want)
		}
	}
	db := n.newDatabase("db", "--days=29")
	open := n.connect(db.dir)
	wantFix("kmsd kmip client renew .*")
	if days := n.daysToKMIPExpiry(); days != 29 {
		t.Errorf("by the metric, the certificate expires in %v days", days)
	}

	next := database{filepath.Join(n.dir, "next"), db.id, db.material}
	renewal := n.must("kmip", "client", "renew", "db", "--new-key", "--key-type=ecdsa", "--out", next.dir)
	n.wantStart(next, "with the new key pair")
	wantFix("kmsd kmip client revoke .*")
	n.must("kmip", "client", "renew", "db", "--days=31", "--out", db.dir)
	n.wantStart(db, "with a new certificate for the old key pair")
	wantFix("")

	for _, revoke := range [][]string{strings.Fields(renewal.out[strings.Index(renewal.out, "kmip client revoke"):]), {"kmip", "client", "revoke", "db"}} {
		if _, err := open.get(db.id); err != nil {
			t.Errorf("before %q: %v", revoke, err)
		}
		n.must(append(revoke, "--yes")...)
		if _, err := open.get(db.id); err == nil {
			t.Errorf("an open connection outlives %q", revoke)
		}
		open = n.connect(next.dir)
	}
	if _, err := open.get(db.id); err == nil || !strings.Contains(string(n.out.Bytes()), "it may have been revoked") {
		t.Errorf("a revoked client connects: %v\n%s", err, n.out.Bytes())
	}
	n.wantInvalid("certificate 3 refused") // two requests and a handshake
}

// wantFailedCreationLeavesNothing needs the role and the objects of the revoked client db.
func (n *kmipNode) wantFailedCreationLeavesNothing() {
	dir := filepath.Join(n.dir, "failed")
	for _, c := range [][]string{
		{"NotFoundException", "nas", "--key=alias/missing"},
		{"EntityAlreadyExists", "db", "--key=alias/db"},
		{"add --role kmip-db, and --group", "db", "--key=alias/db"},
		{"name the group explicitly", "db", "--key=alias/db", "--role=kmip-db"},
		{"must have the subject", "nas", "--key=alias/db", "--csr", n.foreignRequest()},
	} {
		got := n.run(append([]string{"kmip", "client", "create", "--key-type=ecdsa", "--out", dir}, c[1:]...)...)
		if _, err := os.Stat(dir); got.code != cli.ExitRefused || !strings.Contains(got.err, c[0]) || err == nil {
			n.t.Errorf("%q: got %+v; the directory: %v", c, got, err)
		}
	}
	dir, _ = n.createClient("nas") // its role is gone again
	key := n.readFile(dir, "client-key.pem")
	got := n.run("kmip", "client", "create", "other", "--key=alias/db", "--out", dir)
	info, _ := os.Stat(filepath.Join(dir, "client.pem"))
	if got.code != cli.ExitUsage || !bytes.Equal(n.readFile(dir, "client-key.pem"), key) || info.Mode().Perm() != 0o600 {
		n.t.Errorf("another client's directory: %+v, mode %v", got, info.Mode())
	}
}

// foreignRequest returns a file with a signing request for another account.
func (n *kmipNode) foreignRequest() string {
	csr, err := kmipcert.NewRequest(fakeissuer.NewECKey(n.t, elliptic.P256()), "444455556666", "nas")
	if err != nil {
		n.t.Fatal(err)
	}
	return n.writeFile([]byte(csr), n.dir, "foreign.csr")
}

func (n *kmipNode) wantProductSettings() {
	for product, want := range map[string]string{
		"ceph-rgw": "rgw crypt kmip addr = kms.example.com:5696\n", "ceph-csi": `"KMIP_ENDPOINT": "kms.example.com:5696"`,
		"pg_tde": "kmip_host      => 'kms.example.com',\n", "percona-mysql": `"server_port": "5696"`, "percona-mongodb": "    port: 5696\n",
		"mongodb-driver": `{"kmip": {"endpoint": "kms.example.com:5696"}}`, "pykmip": "\nhost=kms.example.com\nport=5696\n",
		"scylladb": `hosts: "kms.example.com:5696"`,
		"vsphere":  "vCenter", "truenas": "TrueNAS", "synology": "DSM", "veeam": "Veeam", "other": "kms.example.com:5696\n",
	} {
		dir, got := n.createClient(product, "--product", product, "--server=kms.example.com:5696")
		files := regexp.MustCompile(regexp.QuoteMeta(dir)+`/[\w.-]+`).FindAllString(got.out, -1)
		isJSON := product == "percona-mysql" || product == "mongodb-driver"
		if !strings.Contains(got.out, want) || len(files) < 2 || regexp.MustCompile(`\{[A-Z]`).MatchString(got.out) || isJSON && !json.Valid([]byte(got.out)) {
			n.t.Errorf("%s: %s", product, got.out)
		}
		for _, file := range files {
			n.readFile(file)
		}
		if _, err := n.connect(dir).create(); (err != nil) != strings.HasPrefix(product, "ceph-") {
			n.t.Errorf("%s: only Ceph's roles may not create objects: %v", product, err)
		}
	}
	if list := n.must("kmip", "client", "list").out; !regexp.MustCompile(`\npg_tde +pg_tde +eu-test-1 +pg_tde +arn:aws:iam::\d+:role/kmip-pg_tde +2001-12-31 +[0-9a-f]{64}\n`).MatchString(list) {
		n.t.Errorf("the list:\n%s", list)
	}
}
