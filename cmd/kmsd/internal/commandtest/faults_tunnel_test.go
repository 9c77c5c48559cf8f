package commandtest

import (
	"encoding/base64"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

// tunnelProxy is an address in the simulated network.
const tunnelProxy = "127.0.0.1:3128"

// withProxyVariables runs a test in a new process, because net/http reads the variables only once.
func withProxyVariables(t *testing.T, test func(*testing.T)) {
	sweep.Long(t)
	t.Parallel()
	if os.Getenv(testhost.KeepProxy) != "" {
		test(t)
		return
	}
	const proxy = "http://ann:planted@" + tunnelProxy
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), testhost.KeepProxy+"=1", "HTTPS_PROXY="+proxy, "HTTP_PROXY="+proxy, "NO_PROXY=exempt.invalid")
	if out, err := child.CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
}

// withTunnelProxy gives a test a site whose proxy does what the first label of the endpoint's host says.
func withTunnelProxy(t *testing.T, test func(*faultSite)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(2 * time.Minute) }) // until net/http gives up its tunnels
		s := newFaultSite(newSimulatedMachine(t))
		s.serveHTTP(tunnelProxy, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			label, _, _ := strings.Cut(r.Host, ".")
			switch label {
			case "closes":
				panic(http.ErrAbortHandler)
			case "hangs":
				<-r.Context().Done()
			default: // after 200, the handshake fails
				w.WriteHeader(map[string]int{"forbids": 403, "asks": 407, "fails": 502, "connects": 200}[label])
			}
		}))
		test(s)
	})
}

var base64Line = regexp.MustCompile(`(?m)^[\w+/]+$`)

// wantProxy runs a command that must fail, and name the proxy only if there is a reason.
func (s *faultSite) wantProxy(row commandRow, endpoint, reason string) {
	s.t.Helper()
	output, succeeded := s.command(row, endpoint)
	if row.runs("age plugin") { // its protocol has the message in base64
		text, _ := base64.RawStdEncoding.DecodeString(strings.Join(base64Line.FindAllString(output, -1), ""))
		output = string(text)
	}
	verb := " did not connect: "
	if strings.HasPrefix(endpoint, "http://") {
		verb = " answered: "
	}
	named := strings.Contains(output, "the proxy "+tunnelProxy+verb+reason) && strings.Contains(output, "NO_PROXY")
	if reason == "" {
		named = !strings.Contains(output, "proxy") && !strings.Contains(output, "NO_PROXY")
	}
	if succeeded || !named || strings.Contains(output, "planted") {
		s.t.Errorf("%s, at %s: want the reason %q:\n%s", row.line, endpoint, reason, output)
	}
}

func TestEveryCommandNamesAProxyThatRefuses(t *testing.T) {
	withProxyVariables(t, func(t *testing.T) {
		for group, rows := range serverCommands {
			if group == realTimeGroup {
				continue // they use the client of "sign" and "encrypt"
			}
			withTunnelProxy(t, func(s *faultSite) {
				for _, row := range rows {
					if !strings.Contains(row.line, "$SOCKETDIR") {
						s.prepare(row)
						s.wantProxy(row, "https://forbids.invalid:9400", "Forbidden")
					}
				}
			})
		}
	})
}

func TestOnlyAProxyThatFailsIsNamed(t *testing.T) {
	rows := []commandRow{
		{line: "secret list"}, {line: "encrypt --key shop $DIR/text"}, {line: "members"}, {line: "doctor"},
		{line: "login $URL --sso"}, {line: "login $URL --yes", before: typeRootKey},
	}
	withProxyVariables(t, func(t *testing.T) {
		withTunnelProxy(t, func(s *faultSite) {
			for endpoint, reason := range map[string]string{
				"https://asks.invalid":     "Proxy Authentication Required",
				"https://fails.invalid":    "Bad Gateway",
				"https://closes.invalid":   "the connection was closed",
				"https://hangs.invalid":    "no response in time",
				"http://forbids.invalid":   "Forbidden",
				"https://connects.invalid": "",
				"https://exempt.invalid":   "",
			} {
				for _, row := range rows {
					if !row.runs("login") || strings.HasPrefix(endpoint, "https:") {
						s.prepare(row)
						s.wantProxy(row, endpoint, reason)
					}
				}
			}
			s.prepare(commandRow{before: typeRootKey})
			s.wantProxy(commandRow{line: "login $URL --fingerprint 00"}, "https://forbids.invalid", "Forbidden")
		})
		synctest.Test(t, func(t *testing.T) {
			s := newFaultSite(newSimulatedMachine(t))
			for _, row := range rows {
				s.prepare(row)
				s.wantProxy(row, "https://forbids.invalid", "connection refused")
			}
			s.wantProxy(commandRow{line: "unseal --reset --data " + t.TempDir()}, "", "")
		})
	})
}

func TestAProxyBeforeSTSIsNamed(t *testing.T) {
	withProxyVariables(t, func(t *testing.T) {
		withTunnelProxy(t, func(s *faultSite) {
			for name, value := range map[string]string{ // this process runs no other test
				"AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/a", "AWS_WEB_IDENTITY_TOKEN_FILE": s.expand("$DIR/text"),
				"AWS_ENDPOINT_URL_STS": "https://forbids.invalid",
			} {
				s.check(os.Setenv(name, value))
			}
			client, err := kmsclient.New(s.t.Context(), kmsclient.Options{
				Endpoints: []string{s.proxyURL}, NoAWS: true, LoadConfig: kmsclient.LoadConfig, Dial: (&cli.Streams{Network: s.host.Network}).Dial,
			})
			s.check(err)
			_, err = client.Caller(s.t.Context())
			if err == nil || !strings.Contains(err.Error(), tunnelProxy+" did not connect: Forbidden\n"+kmsclient.ProxyAdvice) {
				t.Errorf("got %v", err)
			}
		})
	})
}
