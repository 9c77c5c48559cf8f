package commandtest

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// A faultSite is a node on which the rows of serverCommands run.
type faultSite struct {
	*testNode
	proxy    *faultProxy
	proxyURL string
	attempts int
	printed  *stoppingWriter // by the latest command

	// These are reset for each attempt.
	vars      map[string]string
	target    string // the node behind the proxy
	stdin     func() io.Reader
	untouched bool // the last attempt has failed before any write, so the next needs no preparation
}

func newFaultSite(m *machine) *faultSite {
	s := &faultSite{testNode: m.newNode(""), proxy: newFaultProxy(m)}
	s.init()
	var flags []string
	if m.simulated() {
		_, flags = offlineIssuers(m.t)
	}
	s.env["KMSD_API_CUSTODY"] = "network" // the proxy reaches only the API
	s.serve(flags...)
	s.asRoot()
	s.proxyURL = s.serveHTTP("127.0.0.1:0", s.proxy)
	s.env["AWS_REGION"] = testRegion
	s.prepare(commandRow{before: steps("config set throttle=off", "key create shop", "key create signer --type signing")})
	return s
}

func (s *faultSite) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// serveHTTP serves until the test ends, and returns the URL.
func (s *faultSite) serveHTTP(address string, h http.Handler) string {
	l, err := (&cli.Streams{Network: s.host.Network}).Listen(address)
	s.check(err)
	server := &http.Server{Handler: h}
	go server.Serve(l)
	s.t.Cleanup(func() { server.Close() })
	return "http://" + l.Addr().String()
}

// prepare gives an attempt a new name, account ID and directory, and runs the row's preparations.
func (s *faultSite) prepare(row commandRow) {
	s.attempts++
	s.untouched = false
	name := fmt.Sprintf("name%04d", s.attempts)
	dir := filepath.Join(s.dir, name)
	s.vars = map[string]string{"N": name, "ACCOUNT": strconv.Itoa(1e11 + s.attempts), "DIR": dir, "DATA": s.data, "OWNER": s.created.Account}
	s.check(os.Mkdir(dir, 0o700))
	s.write("text", name)
	s.write("identity", s.created.RecoveryIdentity)
	s.env["HOME"] = dir
	s.env["AWS_CONFIG_FILE"] = filepath.Join(dir, "config")
	s.env["AWS_SHARED_CREDENTIALS_FILE"] = filepath.Join(dir, "credentials")
	s.target = s.api
	s.stdin = func() io.Reader { return strings.NewReader("") }
	s.proxy.arm(s.api, "", 0)
	if row.before != nil {
		row.before(s)
	}
}

func (s *faultSite) expand(text string) string {
	return os.Expand(text, func(name string) string { return s.vars[name] })
}

func (s *faultSite) write(name, text string) {
	s.check(os.WriteFile(s.expand("$DIR/"+name), []byte(s.expand(text)), 0o700))
}

// A stoppingWriter interrupts a command that has printed a text.
type stoppingWriter struct {
	testtext.Buffer
	text string
	stop func()
}

func (w *stoppingWriter) Write(p []byte) (int, error) {
	if w.text != "" && bytes.Contains(p, []byte(w.text)) {
		defer w.stop()
	}
	return w.Buffer.Write(p)
}

// command runs a row's command, and returns all that it has printed.
func (s *faultSite) command(row commandRow, endpoints string) (output string, succeeded bool) {
	s.env["KMSD_ENDPOINT"], s.vars["URL"] = endpoints, endpoints
	ctx, cancel := context.WithTimeout(s.t.Context(), 3*waitTimeout)
	defer cancel()
	s.printed = &stoppingWriter{text: row.servesUntil, stop: cancel}
	p := s.process(s.printed, s.printed)
	p.Stdin = s.stdin()
	p.Environ = func() []string { return nil }
	code := run(ctx, strings.Fields(s.expand(row.line)), p)
	output = string(s.printed.Bytes())
	if row.success != "" && (code != cli.ExitOK || row.servesUntil != "") {
		return output, strings.Contains(output, row.success)
	}
	return output, code == cli.ExitOK
}

// call sends "GET /path", or "service:Operation Member=value…", directly to the node.
func (s *faultSite) call(key aws.Credentials, line string) (string, error) {
	words := strings.Fields(s.expand(line))
	in := kmsclient.Input{}
	for _, word := range words[1:] {
		name, value, _ := strings.Cut(word, "=")
		in[name] = value
		if value == "true" {
			in[name] = true
		}
	}
	r, err := kmsclient.Encode(words[0], in)
	if words[0] == http.MethodGet {
		r = &transport.Request{Method: http.MethodGet, Path: words[1], Service: "kmsd", Effect: transport.Read}
	} else {
		s.check(err)
	}
	r.Credentials = &key
	r.Region = testRegion
	node := &transport.Endpoints{URLs: []string{"https://" + s.api}}
	body, _, err := transport.Send(s.t.Context(), &http.Client{Transport: s.proxy.transport}, node, r)
	return string(body), err
}

func (s *faultSite) rootKey() aws.Credentials {
	return aws.Credentials{AccessKeyID: s.created.AccessKeyID, SecretAccessKey: s.created.SecretAccessKey}
}

var apiLine = regexp.MustCompile(`^(GET |\w+:)`)

// do runs a command or an API call that must succeed.
func (s *faultSite) do(line string) string {
	if apiLine.MatchString(line) {
		body, err := s.call(s.rootKey(), line)
		s.check(err)
		return body
	}
	output, succeeded := s.command(commandRow{line: line}, s.proxyURL)
	if !succeeded {
		s.t.Fatalf("preparing with %s: %s", line, output)
	}
	return output
}

// outputVariables are set by the last step that prints a match.
var outputVariables = map[string]*regexp.Regexp{
	"KEY":     regexp.MustCompile(`(arn:aws:kms:[\w:-]+key/[\w-]+)`),
	"ID":      regexp.MustCompile(`\b(A[KS]IA[A-Z2-7]{16})\b`),
	"SECRET":  regexp.MustCompile(`(?i)secret.?access.?key[ "':=>]+([\w+/]{40})`),
	"SESSION": regexp.MustCompile(`<SessionToken>([^<]+)`),
	"TOKEN":   regexp.MustCompile(`"tokenId": "(\w+)`),
}

func (s *faultSite) remember(output string) {
	for name, pattern := range outputVariables {
		if match := pattern.FindStringSubmatch(output); match != nil {
			s.vars[name] = match[1]
		}
	}
}

func steps(lines ...string) func(*faultSite) {
	return func(s *faultSite) {
		for _, line := range lines {
			s.remember(s.do(line))
		}
	}
}

// A condition is a question to the API. It is first asked before the command runs.
type condition func(*faultSite) bool

// shows holds if a call's response or error matches a pattern.
func shows(call, pattern string) condition {
	return func(s *faultSite) bool {
		return regexp.MustCompile(s.expand(pattern)).MatchString(fmt.Sprint(s.call(s.rootKey(), call)))
	}
}

// lacks holds if a call succeeds, and its response does not contain a text.
func lacks(call, text string) condition {
	return func(s *faultSite) bool { return !strings.Contains(s.do(call), s.expand(text)) }
}

// changes holds if the matches of a pattern in a call's response differ from those before the command.
func changes(call, pattern string) condition {
	return func(s *faultSite) bool {
		now := fmt.Sprint(regexp.MustCompile(pattern).FindAllString(s.do(call), -1))
		s.vars[call] = cmp.Or(s.vars[call], now)
		return s.vars[call] != now
	}
}

func allOf(conditions ...condition) condition {
	return func(s *faultSite) bool {
		return !slices.ContainsFunc(conditions, func(holds condition) bool { return !holds(s) })
	}
}

// keyIsRevoked holds if the node refuses the access key that the preparations have printed.
func keyIsRevoked(s *faultSite) bool {
	_, err := s.call(aws.Credentials{AccessKeyID: s.vars["ID"], SecretAccessKey: s.vars["SECRET"], SessionToken: s.vars["SESSION"]}, "sts:GetCallerIdentity")
	return transport.Status(err) == http.StatusForbidden || transport.Status(err) == http.StatusBadRequest
}

// printedKeyWorks holds if the command has printed an access key that may use the key "shop".
func printedKeyWorks(s *faultSite) bool {
	id := regexp.MustCompile(`AWS_ACCESS_KEY_ID='?(\w+)`).FindStringSubmatch(s.vars["OUTPUT"])
	secret := outputVariables["SECRET"].FindStringSubmatch(s.vars["OUTPUT"])
	if id == nil || secret == nil {
		return false
	}
	_, err := s.call(aws.Credentials{AccessKeyID: id[1], SecretAccessKey: secret[1]}, "kms:Encrypt KeyId=alias/shop Plaintext=eA==")
	return err == nil
}
