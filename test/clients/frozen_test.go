package clients_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// goCaller surrounds the page's configuration. For each line of input, it makes more calls at once than
// the SDK's retry quota allows, and prints the first error.
const goCaller = `package main

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/kms"
)

var _ http.Transport

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	%s
	if err != nil {
		log.Fatal(err)
	}
	keys := kms.NewFromConfig(cfg, func(o *kms.Options) { o.BaseEndpoint = &os.Args[1] })
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		const calls = 60
		results := make(chan error)
		for range calls {
			go func() {
				_, err := keys.ListKeys(ctx, nil)
				results <- err
			}()
		}
		var first error
		for range calls {
			first = cmp.Or(first, <-results)
		}
		fmt.Println(first)
	}
}
`

// goTimeout checks that each of the page's settings moves a busy client off a frozen node, behind a load balancer
// that steers only new connections.
func (a application) goTimeout(t *testing.T, _ string) {
	const heading = "Retries and failover"
	readTimeout := a.get(t, manual.SDKs, heading, "go")
	pings := regexp.MustCompile("WithTransportOptions[^`]+").FindString(manual.Section(t, manual.SDKs, heading))
	c := realcluster.StartWith(t, 3, realcluster.Options{Binary: binaryPath})
	for _, setup := range []string{readTimeout, regexp.MustCompile(`WithReadTimeout.*`).ReplaceAllString(readTimeout, pings)} {
		var target atomic.Pointer[realcluster.Node]
		target.Store(c.Nodes[1])
		cmd := exec.CommandContext(t.Context(), a.buildGo(t, t.TempDir(), fmt.Sprintf(goCaller, setup)), steer(t, &target))
		cmd.Env = c.Env()
		call := startCaller(t, cmd)
		call("at first")
		c.Signal(c.Nodes[1], syscall.SIGSTOP)
		target.Store(c.Nodes[0])
		call("after the node froze, with\n" + setup)
		c.Signal(c.Nodes[1], syscall.SIGCONT)
	}
}

// startCaller starts goCaller, and returns a function that expects its next calls to succeed.
func startCaller(t *testing.T, cmd *exec.Cmd) (call func(when string)) {
	cmd.Stderr = t.Output()
	input, inErr := cmd.StdinPipe()
	output, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // it is killed
	results := bufio.NewScanner(output)
	return func(when string) {
		fmt.Fprintln(input)
		results.Scan()
		if results.Text() != "<nil>" {
			t.Errorf("%s: %q", when, results.Text())
		}
	}
}

// steer forwards each new connection to the current target, and returns its own URL.
func steer(t *testing.T, target *atomic.Pointer[realcluster.Node]) string {
	return "https://" + serveTCP(t, "127.0.0.1:0", func(client net.Conn) {
		node, err := net.Dial("tcp", strings.TrimPrefix(target.Load().Endpoint, "https://"))
		if err != nil {
			return
		}
		defer node.Close()
		go func() { _, _ = io.Copy(client, node) }()
		_, _ = io.Copy(node, client)
	})
}

// serveTCP handles connections until the test ends, and returns the listener's address.
func serveTCP(t *testing.T, address string, handle func(net.Conn)) string {
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				handle(c)
			}()
		}
	}()
	return l.Addr().String()
}
