package commandtest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// roundTrip is the latency between a laptop and its cluster.
const roundTrip = 30 * time.Millisecond

// A distantNetwork adds roundTrip to each connection attempt, and to all that a client sends.
type distantNetwork struct{ cli.Network }

func (n distantNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	time.Sleep(roundTrip)
	conn, err := (&cli.Streams{Network: n.Network}).Dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	delivered := make(chan struct{})
	close(delivered)
	return &distantConn{Conn: conn, delivered: delivered}, nil
}

// A distantConn delays writes without blocking the writer. TLS makes one write at a time.
type distantConn struct {
	net.Conn
	delivered chan struct{} // closed after the latest write
}

func (c *distantConn) Write(p []byte) (int, error) {
	data := bytes.Clone(p)
	earlier := c.delivered
	delivered := make(chan struct{})
	c.delivered = delivered
	time.AfterFunc(roundTrip, func() {
		<-earlier
		_, _ = c.Conn.Write(data) // the reader notices a closed connection
		close(delivered)
	})
	return len(p), nil
}

// A largeAccount has many keys, secrets and identities.
type largeAccount struct {
	tb      testing.TB
	machine *machine
	client  *kmsclient.Client
	runs    int
}

// newLargeAccount fills the account of a machine's credentials. It gets as many applications as users, each with
// an access key, a team for every ten users, and a prefix for every 100 secrets.
func newLargeAccount(tb testing.TB, m *machine, keys, secrets, users int) *largeAccount {
	var remote target.KmsdOnly
	remote.CABundle = m.env["AWS_CA_BUNDLE"]
	client, err := remote.Connect(tb.Context(), cli.NewStreams(m.process(io.Discard, io.Discard)))
	if err != nil {
		tb.Fatal(err)
	}
	m.env["KMSD_ENDPOINT"] = m.env["AWS_ENDPOINT_URL"]
	a := &largeAccount{tb: tb, machine: m, client: client}
	a.prepare("config set throttle=off")
	a.prepare("key create shop")
	a.create(keys-1, "kms:CreateKey", func(int) appInput { return nil })
	a.create(secrets, "secretsmanager:CreateSecret", func(i int) appInput {
		return appInput{
			"Name": fmt.Sprintf("p%d/s%d", i/100, i), "SecretString": fmt.Sprintf(`{"V%d":"v"}`, i),
			"KmsKeyId": "alias/shop", "ClientRequestToken": kmsclient.NewToken(),
		}
	})
	a.create(secrets/2, "ssm:PutParameter", func(i int) appInput {
		return appInput{"Name": fmt.Sprintf("/p%d/s%d", i/50, i), "Value": "v", "Type": "SecureString", "KeyId": "alias/shop"}
	})
	a.addIdentities(users)
	a.prepare("config set throttle=aws")
	return a
}

func (a *largeAccount) addIdentities(users int) {
	for _, family := range []string{"user", "app"} {
		a.create(users, "iam:CreateUser", func(i int) appInput {
			name := fmt.Sprint(family, i)
			return appInput{"UserName": name, "Path": "/kmsd-" + family + "/", "Tags": []appInput{{"Key": "kmsd:" + family, "Value": name}}}
		})
		a.create(users, "iam:CreateAccessKey", func(i int) appInput { return appInput{"UserName": fmt.Sprint(family, i)} })
	}
	for i := range users / 10 {
		a.prepare(fmt.Sprint("team create t", i, threePrefixes))
	}
	a.create(users, "iam:AddUserToGroup", func(i int) appInput {
		return appInput{"UserName": fmt.Sprint("user", i), "GroupName": fmt.Sprint("team-t", i/10)}
	})
	a.prepare("app create shop" + mixedRights)
}

func (a *largeAccount) create(count int, action string, input func(int) appInput) {
	var inputs []appInput
	for i := range count {
		inputs = append(inputs, input(i))
	}
	_, err := kmsclient.ReadEach(8, inputs, func(in appInput) (any, error) { return nil, a.client.Call(a.tb.Context(), action, in, nil) })
	if err != nil {
		a.tb.Fatal(action, err)
	}
}

func (a *largeAccount) prepare(line string) { a.run(a.tb, a.machine.host.Network, line, "") }

// run replaces $N in a command line with the number of the measurement.
func (a *largeAccount) run(tb testing.TB, network cli.Network, line, failure string) {
	var out testtext.Buffer
	p := a.machine.process(&out, &out)
	p.Network = network
	p.Environ = func() []string { return nil }
	code := run(tb.Context(), strings.Fields(strings.ReplaceAll(line, "$N", strconv.Itoa(a.runs))), p)
	output := string(out.Bytes())
	asExpected := (code == cli.ExitOK) == (failure == "") && strings.Contains(output, failure)
	if !asExpected || strings.Contains(output, "could not check") {
		tb.Fatalf("%s: exit code %d:\n%s", line, code, output)
	}
}

// measure runs a command from a laptop.
func (a *largeAccount) measure(tb testing.TB, c dailyCommand) time.Duration {
	a.runs++
	if c.before != "" {
		a.run(tb, a.machine.host.Network, c.before, "")
	}
	start := time.Now()
	a.run(tb, distantNetwork{a.machine.host.Network}, c.name+" "+c.args, c.failure)
	return time.Since(start)
}
