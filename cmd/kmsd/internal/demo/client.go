package demo

import (
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// client calls the cluster as one principal.
type client struct{ kmsclient.Static }

type object = kmsclient.Input

// refusedWith reports whether err is an error response whose code begins with prefix.
func refusedWith(err error, prefix string) bool {
	return strings.HasPrefix(kmsclient.Code(err), prefix)
}

// as returns a client with other credentials.
func (c client) as(credentials aws.Credentials) client {
	c.Credentials = credentials
	return c
}
