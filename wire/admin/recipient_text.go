package admin

import "strings"

// AbbreviateRecipient shortens a post-quantum backup recipient, which has about 2,000 characters, for display.
func AbbreviateRecipient(recipient string) string {
	const kept = 32 // at each end
	if len(recipient) <= 2*kept+1 || !strings.HasPrefix(recipient, "age1pq1") {
		return recipient
	}
	return recipient[:kept] + "…" + recipient[len(recipient)-kept:]
}
