package inventory

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// A Cursor says where a page begins. The zero value is the first page.
type Cursor struct {
	// The batch has the keys whose IDs follow from, up to and including to. An empty to means that
	// the batch has no end, or that the first page has yet to find it.
	from, to string
	// last is the last key of the batch's previous page. Its id is empty for a batch's first page.
	last position
}

func (c *Cursor) beginsBatch() bool { return c.last.id == "" }

// bindingOf returns a hash of the list that a request asks for. It is part of each marker, so that
// a marker of another list is rejected.
func bindingOf(r *service.Request, in admin.ListKeyInventoryRequest) string {
	in.Limit, in.Marker = nil, nil
	query, _ := json.Marshal(in) // the type can always be encoded
	return fmt.Sprintf("%x", pagetoken.Bind(fmt.Sprintf("%s/%s/%s", r.Principal.Account, r.Region, query)))
}

// Marker encodes the cursor for the list with that binding.
func (c *Cursor) Marker(binding string) string {
	fields := []string{binding, c.from, c.to, c.last.id, strconv.FormatInt(c.last.time, 10), c.last.text}
	return pagetoken.Encode(strings.Join(fields, "/"))
}

var errMarker = &awstypes.Error{
	Code: awstypes.CodeInvalidMarker, Message: "The marker is invalid. Use the nextMarker of a request with the same filters and order.",
}

// ParseMarker reverses Marker. A nil marker is the first page.
func ParseMarker(marker *string, binding string) (Cursor, error) {
	if marker == nil {
		return Cursor{}, nil
	}
	text, ok := pagetoken.Decode(*marker)
	fields := strings.SplitN(text, "/", 6)
	if !ok || len(fields) != 6 || fields[0] != binding {
		return Cursor{}, errMarker
	}
	time, err := strconv.ParseInt(fields[4], 10, 64)
	if err != nil {
		return Cursor{}, errMarker
	}
	return Cursor{from: fields[1], to: fields[2], last: position{value{fields[5], time}, fields[3]}}, nil
}
