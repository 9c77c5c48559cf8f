package trailapi

import (
	"encoding/binary"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/pagetoken"
	wire "github.com/kmsd/kmsd/wire/cloudtrail"
)

// A token encodes and decodes the pagination tokens of one query. They are not valid for any other
// query.
type token struct {
	account, region string
	in              *wire.LookupEventsRequest
}

// binding depends on everything that must stay the same from page to page.
func (t token) binding() pagetoken.Binding {
	b := []byte("kmsd/lookup-token/v1")
	add := func(s string) { b = append(binary.AppendUvarint(b, uint64(len(s))), s...) }
	add(t.account)
	add(t.region)
	for _, a := range firstAttribute(t.in) {
		add(a.AttributeKey)
		add(a.AttributeValue)
	}
	for _, at := range []*time.Time{t.in.StartTime, t.in.EndTime} {
		if at == nil {
			add("")
			continue
		}
		add(at.UTC().Format(time.RFC3339Nano))
	}
	return pagetoken.Bind(string(b))
}

// make returns the token for a position, or nil if p is nil.
func (t token) make(p *search.Place) *string {
	if p == nil {
		return nil
	}
	b := binary.AppendUvarint(binary.AppendVarint(nil, p.Time), p.Seq)
	return t.binding().Token(string(b) + p.Log)
}

// open returns the position in a token, or nil if no token was sent. Errors:
// InvalidNextTokenException.
func (t token) open(sent *string) (*search.Place, error) {
	if sent == nil {
		return nil, nil
	}
	position, ok := t.binding().Position(sent)
	seconds, n := binary.Varint([]byte(position))
	if !ok || n <= 0 {
		return nil, errToken
	}
	seq, m := binary.Uvarint([]byte(position[n:]))
	if m <= 0 {
		return nil, errToken
	}
	return &search.Place{Time: seconds, Seq: seq, Log: position[n+m:]}, nil
}

var errToken = &awstypes.Error{Code: awstypes.CodeInvalidNextToken, Message: "The token is not valid, or belongs to a request with other parameters."}
