package clients_test

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// javaUser follows the manual's section on Java in a directory of their own.
type javaUser struct {
	*workstation
	dir string
	// importCAs and start are the section's blocks.
	importCAs, start string
	// trustsPeer is set if the user's store has an entry for a server other than kmsd.
	trustsPeer bool
}

// java follows the rotation of the API CA with two users of Java. It has its own node, because the
// other examples keep the first CA.
func (a application) java(t *testing.T, dir string) {
	blocks := a.getAll(manual.SDKs, "Java")
	if len(blocks) != 2 {
		t.Fatalf("the section has %d blocks, want the import and the start", len(blocks))
	}
	w := newWorkstation(t)
	w.profile = a.get(t, manual.SDKs, "With variables", "sh")
	prepareJava(t, w, dir)
	plain := javaUser{workstation: w, dir: t.TempDir(), importCAs: blocks[0], start: strings.Replace(blocks[1], "app.jar", dir+"/app.jar", 1)}
	users := []javaUser{plain, plain.onMacWithPeer(t)}
	check := func(node, old bool) {
		t.Helper()
		for _, u := range users {
			u.wantTrust(t, node, old)
		}
	}
	importCAs := func() {
		t.Helper()
		for _, u := range users {
			u.run(t, u.dir, u.importCAs)
		}
	}
	rotation := caRotation(t)

	importCAs()
	check(true, true)
	plain.refusesBadFiles(t)
	late := plain
	late.dir = t.TempDir()
	late.run(t, late.dir, late.importCAs)

	w.run(t, w.home, rotation[0])
	importCAs()
	check(true, true)

	w.run(t, w.home, "exec <<<yes\n"+rotation[1])
	w.run(t, w.home, rotation[2]) // it waits for the node's new certificate
	check(true, true)
	late.wantTrust(t, false, true)

	importCAs()
	check(true, false)
}

// caRotation returns the manual's blocks that create the next API CA, switch to it and withdraw the old one.
func caRotation(t *testing.T) (scripts []string) {
	t.Helper()
	for _, b := range readBlocks(t, manual.Operations) {
		if b.section == rotateAPICA {
			scripts = append(scripts, strings.ReplaceAll(b.script, "https://kms1.example.com:9400", "https://kms.example.com"))
		}
	}
	if len(scripts) != 3 {
		t.Fatalf("the rotation has %d blocks, want three", len(scripts))
	}
	return scripts
}

// prepareJava builds testdata/java as dir/app.jar, and gives it the node's current certificate and
// another TLS server to check.
func prepareJava(t *testing.T, w *workstation, dir string) {
	t.Helper()
	peer := httptest.NewUnstartedServer(http.NotFoundHandler())
	peer.Config.ErrorLog = log.New(io.Discard, "", 0) // some handshakes must fail
	peer.StartTLS()
	t.Cleanup(peer.Close)
	peerFile := w.write(t, dir, "peer.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: peer.Certificate().Raw})))
	w.env = append(w.env, "PEER_URL="+peer.URL, "PEER_CERTIFICATE="+peerFile, "OLD_CERTIFICATE="+filepath.Join(dir, "old.pem"))
	w.run(t, dir, `openssl s_client -connect "${AWS_ENDPOINT_URL#https://}" </dev/null | openssl x509 -out "$OLD_CERTIFICATE"`+"\n")
	source := manual.Path(t, "test/clients/testdata/java/Trust.java")
	w.run(t, dir, fmt.Sprintf("javac -d . %q\njar --create --file app.jar --main-class Trust Trust.class\n", source))
}

// onMacWithPeer returns a user who has zsh, BSD's awk and a CA file with CRLF. Their store starts as
// the manual's copy of Java's default one, with an entry for the peer added.
func (u javaUser) onMacWithPeer(t *testing.T) javaUser {
	t.Helper()
	u.dir, u.trustsPeer = t.TempDir(), true
	copyDefault := regexp.MustCompile("cp [^`]*cacerts[^`]*").FindString(manual.Section(t, manual.SDKs, "Java"))
	u.run(t, u.dir, `JAVA_HOME=$(dirname "$(dirname "$(realpath "$(command -v java)")")")`+"\n"+copyDefault+"\n"+
		`keytool -importcert -noprompt -file "$PEER_CERTIFICATE" -alias kmsd-peer -keystore *.p12 -storepass changeit`+"\n")
	u.write(t, u.dir, "import.zsh", "awk() { original-awk \"$@\"; }\n"+u.importCAs)
	u.importCAs = `sed 's/$/\r/' "$AWS_CA_BUNDLE" >'my ca.pem'` + "\nAWS_CA_BUNDLE='my ca.pem' zsh -f import.zsh\n"
	return u
}

// wantTrust checks whether the program can call the node, and whether it accepts a certificate from the first CA.
func (u javaUser) wantTrust(t *testing.T, node, old bool) {
	t.Helper()
	wantShown(t, u.run(t, u.dir, u.start), fmt.Sprintf(`(?m)^node=%t old=%t peer=%t$`, node, old, u.trustsPeer))
}

// refusesBadFiles checks that the import of a bad file fails with a message, and leaves the store unchanged.
func (u javaUser) refusesBadFiles(t *testing.T) {
	t.Helper()
	ca, err := os.ReadFile(filepath.Join(u.home, "kmsd-ca.pem"))
	if err != nil {
		t.Fatal(err)
	}
	u.write(t, u.dir, "import.sh", u.importCAs)
	u.write(t, u.dir, "empty", "")
	u.write(t, u.dir, "html", "<html>Not found</html>\n")
	u.write(t, u.dir, "truncated", string(ca)+string(ca[:len(ca)/2]))
	before := u.run(t, u.dir, "cksum *.p12\n")
	for _, file := range []string{"missing", "empty", "html", "truncated"} {
		shown := u.run(t, u.dir, "AWS_CA_BUNDLE="+file+" bash import.sh || echo failed\ncksum *.p12\n")
		wantShown(t, shown, `(?s)keytool error.*\nfailed\n`+regexp.QuoteMeta(before))
	}
}
