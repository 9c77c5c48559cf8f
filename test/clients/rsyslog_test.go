package clients_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testport"
)

// An rsyslog is Debian's rsyslogd, which takes messages over TLS and writes each into a file.
type rsyslog struct {
	address string
	ca      string // a file
	dir     string
	cmd     *exec.Cmd
}

// startRsyslog starts a server as docs/operate/audit.md describes one.
func startRsyslog(t *testing.T) *rsyslog {
	t.Helper()
	s := startRsyslogWith(t, `"anon"`, ` maxFrameSize="1100000"`)
	await(t, "rsyslog to listen", func() bool { // a node that stops earlier has nowhere to send its last records
		conn, err := net.Dial("tcp", s.address)
		return err == nil && conn.Close() == nil
	})
	return s
}

// startRsyslogWith starts a server with the given streamDriver.authMode and further parameters of
// its input.
func startRsyslogWith(t *testing.T, auth, input string) *rsyslog {
	t.Helper()
	s := &rsyslog{address: testport.Addr(t), dir: t.TempDir()}
	s.ca = filepath.Join(s.dir, "cert.pem")
	cert, key := selfSigned(t)
	conf := fmt.Sprintf(`global(maxMessageSize="1m" workDirectory=%[1]q defaultNetstreamDriverCAFile="%[1]s/cert.pem" defaultNetstreamDriverCertFile="%[1]s/cert.pem"
       defaultNetstreamDriverKeyFile="%[1]s/key.pem")
module(load="imtcp" streamDriver.name="gtls" streamDriver.mode="1" streamDriver.authMode=%[3]s)
input(type="imtcp" address="127.0.0.1" port=%[2]q%[4]s)
template(name="shown" type="string" string="%%syslogfacility-text%%.%%syslogseverity-text%% %%timestamp:::date-rfc3339%% %%hostname%% %%app-name%% %%msgid%% %%msg%%\n")
action(type="omfile" file="%[1]s/messages" template="shown")
`, s.dir, portOf(t, s.address), auth, input)
	for name, content := range map[string][]byte{"cert.pem": cert, "key.pem": key, "rsyslog.conf": []byte(conf)} {
		if err := os.WriteFile(filepath.Join(s.dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s.start(t)
	t.Cleanup(s.kill)
	return s
}

func (s *rsyslog) start(t *testing.T) {
	t.Helper()
	log, err := os.OpenFile(filepath.Join(s.dir, "log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	s.cmd = exec.Command("/usr/sbin/rsyslogd", "-n", "-f", filepath.Join(s.dir, "rsyslog.conf"), "-i", filepath.Join(s.dir, "pid"))
	s.cmd.Stdout, s.cmd.Stderr = log, log
	if err := s.cmd.Start(); err != nil {
		t.Fatalf("rsyslog with its module for GnuTLS must be installed (apt-get install rsyslog rsyslog-gnutls): %v", err)
	}
}

// kill kills the server without a clean shutdown.
func (s *rsyslog) kill() {
	_ = s.cmd.Process.Kill()
	_ = s.cmd.Wait() // it was killed
}

// messages returns what the server has written.
func (s *rsyslog) messages() string {
	text, _ := os.ReadFile(filepath.Join(s.dir, "messages")) // none yet
	return string(text)
}

func portOf(t *testing.T, address string) string {
	t.Helper()
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	return port
}
