package apis

import (
	"net/http"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// jsonErrors describes the errors of a JSON service: its internal error, and its client errors by
// whether the model spells their field "Message" or "message". Both lists are separated by spaces.
func jsonErrors(internal, capitalMessage, lowerMessage string) map[string]awstypes.CodeInfo {
	codes := map[string]awstypes.CodeInfo{
		internal: {Status: http.StatusInternalServerError, Fault: awstypes.FaultServer, CapitalMessage: true},
	}
	for code := range strings.FieldsSeq(capitalMessage) {
		codes[code] = awstypes.CodeInfo{Status: http.StatusBadRequest, Fault: awstypes.FaultClient, CapitalMessage: true}
	}
	for code := range strings.FieldsSeq(lowerMessage) {
		codes[code] = awstypes.CodeInfo{Status: http.StatusBadRequest, Fault: awstypes.FaultClient}
	}
	return codes
}
