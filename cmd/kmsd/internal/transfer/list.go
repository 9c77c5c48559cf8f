package transfer

import (
	"context"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// A Call performs an action on one side, as kmsclient.Client.Call does, with any retries.
type Call func(ctx context.Context, action string, in kmsclient.Input, out any) error

// ListAll follows the pages of a list, so that each page is retried separately. It changes in.
func ListAll[T any](ctx context.Context, call Call, action string, in kmsclient.Input) (all []T, err error) {
	for {
		var page struct {
			SecretList, Versions, Parameters, Keys, Aliases, Tags []T
			NextToken, NextMarker                                 string
		}
		if err := call(ctx, action, in, &page); err != nil {
			return nil, err
		}
		all = append(all, slices.Concat(page.SecretList, page.Versions, page.Parameters, page.Keys, page.Aliases, page.Tags)...)
		switch {
		case page.NextToken != "":
			in["NextToken"] = page.NextToken
		case page.NextMarker != "":
			in["Marker"] = page.NextMarker
		default:
			return all, nil
		}
	}
}
