package compare

import (
	"context"
	"encoding/json"
	"time"

	"github.com/kmsd/kmsd/wire/admin"
)

// FindRestored makes the missing resources undecided that the cluster has restored before, because somebody
// has destroyed them since. The state keeps no trace of that, so it asks the audit log.
func FindRestored(ctx context.Context, items []Item, search Search) error {
	byARN := map[string]*Item{}
	oldest := int64(0)
	for i := range items {
		item := &items[i]
		if !item.maybeRestored {
			continue
		}
		if len(byARN) == 0 || item.created < oldest {
			oldest = item.created
		}
		byARN[item.Name] = item
	}
	if len(byARN) == 0 {
		return nil
	}
	note := func(arn string, at time.Time) {
		if item := byARN[arn]; item != nil && item.maybeRestored && at.Unix() >= item.created/1000 {
			item.doubt("restored here at " + at.Format(time.RFC3339) + ", and destroyed since")
		}
	}
	for _, operation := range []string{"RestoreKey", "RestoreValue"} {
		request := &admin.SearchAuditRequest{Operation: &operation, Since: new(oldest / 1000)}
		if err := eachSuccess(ctx, search, request, note); err != nil {
			return err
		}
	}
	return nil
}

// AssumeRestored makes all resources undecided that FindRestored looks for. It is for when that has failed.
func AssumeRestored(items []Item) {
	for i := range items {
		if items[i].maybeRestored {
			items[i].doubt("perhaps restored here before, and destroyed since")
		}
	}
}

func (i *Item) doubt(why string) {
	i.Verdict = Undecided
	i.Details = append(i.Details, why)
	i.maybeRestored = false
}

// eachSuccess calls visit for the resources of the calls that a search finds, unless they have failed.
func eachSuccess(ctx context.Context, search Search, request *admin.SearchAuditRequest, visit func(arn string, at time.Time)) error {
	for {
		page, err := search(ctx, request)
		if err != nil {
			return err
		}
		for _, line := range page.Records {
			var event struct {
				Time      time.Time `json:"eventTime"`
				ErrorCode string
				Resources []struct{ ARN string }
			}
			if err := json.Unmarshal([]byte(line), &event); err != nil {
				return err
			}
			if event.ErrorCode != "" {
				continue
			}
			for _, r := range event.Resources {
				visit(r.ARN, event.Time)
			}
		}
		if page.NextMarker == "" {
			return nil
		}
		request.Marker = &page.NextMarker
	}
}
