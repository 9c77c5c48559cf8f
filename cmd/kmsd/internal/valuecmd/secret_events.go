package valuecmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// maxEventPages and eventTimeout limit a search, which only adds detail to another command.
	maxEventPages = 20
	eventTimeout  = 15 * time.Second
	// eventInterval keeps a search within its quota.
	eventInterval = time.Second / 8
)

// A secretEvent is an audit record about a secret.
type secretEvent struct {
	ServiceEventDetails struct{ VersionID, Reason string }
}

// secretEvents returns a secret's events, newest first. With an error, it returns those found so far.
func secretEvents(ctx context.Context, client *kmsclient.Client, in admin.SearchEventsRequest) (events []secretEvent, err error) {
	ctx, cancel := context.WithTimeout(ctx, eventTimeout)
	defer cancel()
	client = inRegionOfSecret(client, *in.Secret)
	in.Limit = new(admin.MaxSearchAuditLimit)
	var gap error
	for range maxEventPages {
		page, err := client.Do(ctx, admin.SearchEvents, &in)
		if err != nil {
			return events, err
		}
		for _, found := range page.Events {
			var event secretEvent
			if err := json.Unmarshal([]byte(found.Record), &event); err != nil {
				return events, err
			}
			events = append(events, event)
		}
		if page.Incomplete {
			gap = errors.New("the node lacks some audit records of this period")
		}
		if page.NextMarker == "" {
			return events, gap
		}
		in.Marker = &page.NextMarker
		time.Sleep(eventInterval)
	}
	return events, fmt.Errorf("the search stopped after the latest %d events", len(events))
}

// inRegionOfSecret returns a client for the Region that has a secret's audit records.
func inRegionOfSecret(client *kmsclient.Client, secret string) *kmsclient.Client {
	if arn, ok := awstypes.ParseARN(secret); ok && awstypes.ValidRegion(arn.Region) {
		return client.InRegion(arn.Region)
	}
	return client
}
