//go:build drill

package integration_test

import (
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/bucket"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// An installation is one of the ways in which the manual recommends setting up nodes.
type installation struct {
	// flags are those of kmsd setup on every machine, each with its value. initFlags are added on the first.
	flags     []string
	initFlags string
	// files are in every machine's /etc/kmsd before kmsd setup runs, and prepare has run there as root.
	files   map[string]string
	prepare string
	// ca issues the API's certificates. It is empty for the API CA.
	ca string
	// backups is backup.dir. If that is a bucket, store has it.
	backups string
	store   *bucket.Store
	// loseSeals destroys the seals of all machines.
	loseSeals func()
}

// installations has a function for each installation that starts what its machines depend on.
var installations = map[string]func(*operator) installation{"KeyFile": withKeyFile, "KMS": withKMS, "HSM": withHSM}

// sharedBackups is a directory that all machines of a drill share.
const sharedBackups = "/var/backups/kmsd"

// withKeyFile has a key file in a directory that belongs to root, as a mount point does.
func withKeyFile(o *operator) installation {
	const key = "/media/kmsd-seal/seal.key"
	return installation{
		flags: []string{"--seal file:" + key}, backups: sharedBackups,
		loseSeals: func() { o.onEveryMachine("rm " + key) },
	}
}

// withKMS is sealed by another kmsd, and has its backups in a bucket. Only a proxy knows their names.
func withKMS(o *operator) installation {
	const kmsHost, storeHost = "kms.elsewhere.example.com", "s3.example.com"
	t := o.t
	outer := newDeployment(t)
	outer.env = []string{"KMSD_API_NAME=" + kmsHost}
	node := outer.newMember()
	outer.readInit(node.run("init", "--json"))
	startAll(node)
	_, key := create(t, outer.kms(node))

	// The seal and the bucket share the standard variables, so the store accepts the other cluster's access key.
	store := bucket.Serve(t)
	front := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("Authorization", strings.Replace(r.Header.Get("Authorization"), outer.root.AccessKeyID, bucket.AccessKeyID, 1))
		store.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	proxy := startProxy(t, map[string]string{kmsHost + ":443": node.api, storeHost + ":443": front.Listener.Addr().String()})

	const backups = "s3://" + bucket.Name + "/kmsd"
	return installation{
		flags: []string{"--seal awskms:" + key, "--backup-dir " + backups}, backups: backups, store: store,
		files: map[string]string{
			"elsewhere-ca.pem": textOf(t, outer.root.APICAFile) + string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw})),
			"seal.env": strings.Join([]string{
				"HTTPS_PROXY=" + proxy, "AWS_ENDPOINT_URL_KMS=https://" + kmsHost, "AWS_ENDPOINT_URL_S3=https://" + storeHost,
				"AWS_REGION=eu-central-1", "AWS_CA_BUNDLE=/etc/kmsd/elsewhere-ca.pem", "AWS_EC2_METADATA_DISABLED=true",
				"AWS_ACCESS_KEY_ID=" + outer.root.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + outer.root.SecretAccessKey,
			}, "\n"),
		},
		prepare: "chmod 644 /etc/kmsd/elsewhere-ca.pem",
		loseSeals: func() {
			out, err := outer.kms(node).ScheduleKeyDeletion(t.Context(), &kms.ScheduleKeyDeletionInput{KeyId: &key})
			must(t, "deleting the seal's key", out, err)
		},
	}
}

// startProxy returns the URL of an HTTP proxy that opens tunnels to the addresses of some hosts.
func startProxy(t *testing.T, addresses map[string]string) string {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		server, err := net.Dial("tcp", addresses[r.Host])
		if err != nil {
			t.Errorf("the proxy was asked for %s: %v", r.Host, err)
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		defer server.Close()
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer client.Close()
		go func() {
			_, _ = io.Copy(server, client) // a tunnel ends when either side closes it
			_ = server.Close()
		}()
		_, _ = io.Copy(client, io.MultiReader(strings.NewReader("HTTP/1.1 200 OK\r\n\r\n"), server))
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL
}

// withHSM has an HSM whose library needs a variable, its own certificates, and a split recovery identity.
func withHSM(o *operator) installation {
	t := o.t
	ca, cert, key := testkit.WriteServerCertificate(t, t.TempDir())
	return installation{
		flags: []string{
			"--seal 'pkcs11:token=kmsd;object=kmsd-seal?module-path=/usr/lib/softhsm/libsofthsm2.so&pin-source=file:/etc/kmsd/pin'",
			"--tls-cert /etc/kmsd/cert.pem", "--tls-key /etc/kmsd/key.pem",
		},
		initFlags: " --holder ada.pub --holder bo.pub --holder cy.pub --threshold 2 --shares-dir shares",
		ca:        textOf(t, ca), backups: sharedBackups,
		files: map[string]string{
			"cert.pem": textOf(t, cert), "key.pem": textOf(t, key), "pin": "123456",
			"softhsm2.conf": "directories.tokendir = /var/lib/tokens", "seal.env": "SOFTHSM2_CONF=/etc/kmsd/softhsm2.conf",
		},
		prepare: `mkdir -m 700 /var/lib/tokens
			SOFTHSM2_CONF=/etc/kmsd/softhsm2.conf softhsm2-util --init-token --free --label kmsd --pin 123456 --so-pin 654321
			chown -R kmsd: /var/lib/tokens /etc/kmsd/*.pem /etc/kmsd/pin /etc/kmsd/softhsm2.conf`,
		loseSeals: func() { o.onEveryMachine("rm -r /var/lib/tokens/*") },
	}
}

func textOf(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	must(t, "reading a file", 0, err)
	return string(text)
}
