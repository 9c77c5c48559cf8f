package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/test/sim/result"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// callTimeout is longer than a node tries to forward a write.
	callTimeout = 15 * time.Second
	// shortTimeout is the one that the manual recommends, after which a node may still be trying.
	shortTimeout = 5 * time.Second
)

type object = map[string]any

// A request is a call of the AWS API, or of the admin API with a path as its operation.
type request struct {
	service, operation string
	input              object
	as                 server.Credential // the root user if empty
	token              string            // of a session
	about              string            // for the timeline
	attempt            int               // the SDK's count, or 0 for a client that sends none
	timeout            time.Duration     // callTimeout if 0
	// value, if set, returns what a response says about a register, for the timeline.
	value func(*response) (string, bool)
}

// targets are the prefixes of X-Amz-Target. IAM and STS use the query protocol instead.
var targets = map[string]string{"kms": "TrentService.", "secretsmanager": "secretsmanager.", "ssm": "AmazonSSM."}

// An outcome classifies an attempt.
type outcome string

const (
	succeeded   outcome = "succeeded"
	refused     outcome = "refused"         // with an answer that depends on the state
	unavailable outcome = "unavailable"     // and promised to have changed nothing
	unknown     outcome = "outcome unknown" // it may take effect later, unless a retry succeeds
)

// A response is the result of one attempt.
type response struct {
	outcome    outcome
	code       string // of the error
	body       []byte
	requestID  string
	from       *machine
	sent, came time.Duration
	stale      bool          // it is marked as such
	proved     time.Duration // machine.proved when it was sent
}

func (r *response) String() string {
	if r.outcome == refused {
		return r.code
	}
	return fmt.Sprint(r.outcome, " ", r.code)
}

// text returns a string from the JSON body, by the names of the nested objects and of the member.
func (r *response) text(path ...string) string {
	var v any
	check(json.Unmarshal(r.body, &v))
	for _, name := range path {
		v = v.(object)[name]
	}
	return v.(string)
}

// element returns the text of an element in the XML body.
func (r *response) element(name string) string {
	_, rest, _ := bytes.Cut(r.body, []byte("<"+name+">"))
	text, _, _ := bytes.Cut(rest, []byte("<"))
	return string(text)
}

// An apiConn is a client's connection to a node.
type apiConn struct {
	net.Conn
	reader *bufio.Reader
}

// attempt sends a request to a machine once. Attempts of the same call share the invocation ID.
func (c *clients) attempt(m *machine, req request, invocation string) *response {
	r := &response{outcome: unavailable, code: "no connection", from: m, sent: c.now(), proved: m.proved}
	p := m.process
	if conn := c.connect(p); conn != nil {
		if err := r.exchange(conn, c.sign(m, req, invocation), cmp.Or(req.timeout, callTimeout)); err != nil {
			r.outcome, r.code = unknown, err.Error()
			_ = conn.Close()
		} else {
			p.idle = append(p.idle, conn)
		}
	}
	r.came = c.now()
	c.result.Calls[string(r.outcome)]++
	text := fmt.Sprintf("%v: %s %s, sent at %.4f: %v", m, req.operation, req.about, r.sent.Seconds(), r)
	if req.value != nil && r.outcome == succeeded {
		value, _ := req.value(r)
		text += "with " + value
	}
	if r.stale {
		text += " (stale)"
	}
	c.print(result.Call, text)
	c.judgeStale(req, r)
	return r
}

// connect returns a connection to a process, or nil if it is not serving.
func (c *clients) connect(p *process) *apiConn {
	if p == nil || p.node == nil {
		return nil
	}
	if n := len(p.idle); n > 0 {
		conn := p.idle[n-1]
		p.idle = p.idle[:n-1]
		return conn
	}
	ctx, cancel := context.WithTimeout(background, time.Second)
	defer cancel()
	conn, err := c.endpoint.Dial(ctx, p.machine.addr(apiPort))
	if err != nil {
		return nil
	}
	return &apiConn{conn, bufio.NewReader(conn)}
}

var signer = v4.NewSigner()

func (c *clients) sign(m *machine, req request, invocation string) *http.Request {
	header, body := encode(req)
	header.Set("Amz-Sdk-Invocation-Id", invocation)
	if req.attempt > 0 {
		header.Set("Amz-Sdk-Request", fmt.Sprint("attempt=", req.attempt))
	}
	path := "/"
	if req.service == admin.ServiceName {
		path = req.operation
	}
	out := must(http.NewRequest(http.MethodPost, "http://"+m.addr(apiPort)+path, bytes.NewReader(body)))
	out.Header = header
	as := cmp.Or(req.as, c.root)
	hash := sha256.Sum256(body)
	credentials := aws.Credentials{AccessKeyID: as.ID, SecretAccessKey: as.Secret, SessionToken: req.token}
	now := time.Now().Add(pick(0, m.skew)) // some SDKs adopt the server's time
	check(signer.SignHTTP(background, credentials, out, hex.EncodeToString(hash[:]), req.service, region, now))
	return out
}

func encode(req request) (http.Header, []byte) {
	if req.service == admin.ServiceName {
		return http.Header{"Content-Type": {"application/json"}}, must(json.Marshal(req.input))
	}
	if target, ok := targets[req.service]; ok {
		header := http.Header{"Content-Type": {"application/x-amz-json-1.1"}, "X-Amz-Target": {target + req.operation}}
		return header, must(json.Marshal(req.input))
	}
	form := url.Values{"Action": {req.operation}, "Version": {map[string]string{"iam": "2010-05-08", "sts": "2011-06-15"}[req.service]}}
	for name, value := range req.input {
		form.Set(name, fmt.Sprint(value))
	}
	return http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}, []byte(form.Encode())
}

func (r *response) exchange(conn *apiConn, req *http.Request, timeout time.Duration) error {
	var out bytes.Buffer
	check(req.Write(&out))
	check(conn.SetDeadline(time.Now().Add(timeout)))
	if _, err := conn.Write(out.Bytes()); err != nil {
		return err
	}
	in, err := http.ReadResponse(conn.reader, req)
	if err != nil {
		return err
	}
	if r.body, err = io.ReadAll(in.Body); err != nil {
		return err
	}
	r.requestID = in.Header.Get("X-Amzn-Requestid")
	r.stale = in.Header.Get("X-Kmsd-Stale") != ""
	r.classify(in.StatusCode)
	return nil
}

var errorCode = regexp.MustCompile(`(?:"__type":"|<Code>)([\w.]+)`)

func (r *response) classify(status int) {
	r.code = ""
	if found := errorCode.FindSubmatch(r.body); found != nil {
		r.code = string(found[1])
	}
	// A node whose clock is wrong rejects the signature's date.
	wrongDate := bytes.Contains(r.body, []byte("Signature expired")) || bytes.Contains(r.body, []byte("Signature not yet current"))
	switch {
	case status == http.StatusOK:
		r.outcome = succeeded
	case status == http.StatusServiceUnavailable, strings.HasPrefix(r.code, "Throttling"), wrongDate:
		r.outcome = unavailable
	case status >= http.StatusInternalServerError:
		r.outcome = unknown
	default:
		r.outcome = refused
	}
}
