package kmsapi

import (
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/pagetoken"
)

// page binds pagination markers to the operation and to the list's owner, so that a marker from
// another list is rejected. A marker contains the last ID that was returned, so it stays valid when
// elements are added or removed.
type page struct{ operation, owner string }

func (p page) binding() pagetoken.Binding {
	return pagetoken.Bind("kmsd/marker/v1\x00" + p.operation + "\x00" + p.owner)
}

// marker returns the marker of the page that follows the id.
func (p page) marker(last string) *string { return p.binding().Token(last) }

// after returns the id that the page follows, "" for the first page. Errors:
// InvalidMarkerException.
func (p page) after(marker *string) (string, error) {
	last, ok := p.binding().Position(marker)
	if !ok {
		return "", badMarker(*marker)
	}
	return last, nil
}

func badMarker(marker string) error {
	return &awstypes.Error{Code: awstypes.CodeInvalidMarker, Message: "Could not deserialize marker '" + marker + "'"}
}

// limit returns the page size: the requested size, capped at the service's maximum, or the default.
func limit(sent *int, standard, most int) int {
	if sent == nil {
		return standard
	}
	return min(*sent, most)
}
