package kmsclient

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
)

// echoOneBehind sends a connection's first response twice, so that each later one answers the previous request.
func echoOneBehind(conn net.Conn) {
	defer conn.Close()
	var responses []string
	for reader := bufio.NewReader(conn); ; {
		request, err := http.ReadRequest(reader)
		if err != nil {
			return
		}
		body, _ := io.ReadAll(request.Body)
		responses = append(responses, fmt.Sprintf("HTTP/1.1 200 OK\r\nX-Amzn-Requestid: %s\r\nContent-Length: %d\r\n\r\n%s", NewToken(), len(body), body))
		io.WriteString(conn, responses[max(0, len(responses)-2)])
	}
}

func TestBulkClientTakesNoRepeatedResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		connections := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			go echoOneBehind(far)
			return near, nil
		}}
		defer connections.CloseIdleConnections()
		cfg := aws.Config{Region: "r", Credentials: credentials.NewStaticCredentialsProvider("a", "b", ""), HTTPClient: &http.Client{Transport: connections}}
		c, err := New(t.Context(), Options{
			Endpoints:  []string{"http://proxy"},
			LoadConfig: func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error) { return cfg, nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		c = c.ForBulk()
		for row := range 20 {
			var out struct{ Row int }
			if err := c.Call(t.Context(), "kms:Decrypt", Input{"Row": row}, &out); err != nil || out.Row != row {
				t.Fatalf("row %d got the response of row %d: %v", row, out.Row, err)
			}
			time.Sleep(time.Second)
		}
	})
}
