package secretsapi

import (
	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/pagetoken"
)

// maxPage is the default and the maximum of MaxResults.
const maxPage = 100

var errInvalidToken = &awstypes.Error{Code: awstypes.CodeInvalidNextToken, Message: "The NextToken value is invalid."}

// pageStart returns where a page starts, which is "" for the first.
func pageStart(pages pagetoken.Query, token *string) (string, error) {
	from, ok := pages.Position(token)
	if !ok {
		return "", errInvalidToken
	}
	return from, nil
}

func pageParams(maxResults *int, token *string, p *audit.Params) {
	if maxResults != nil {
		p.Int("maxResults", int64(*maxResults))
	}
	p.OptString("nextToken", token)
}
