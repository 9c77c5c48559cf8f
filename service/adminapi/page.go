package adminapi

import "encoding/json"

// wholeListBytes is the size after which a page of key stores or join tokens ends. Do not lower it:
// a script that ignores the marker would silently get a part of the list.
const wholeListBytes = 4 << 20

// pageAfter returns the page of items that follows a marker, and the marker of the next page, which
// is empty after the last page. The items must be sorted by cursor.
func pageAfter[T any](items []T, marker *string, cursor func(*T) string) (page []T, next string) {
	page = []T{} // [] and not null
	var size byteCounter
	encoder := json.NewEncoder(&size) // its line feeds count for the commas
	encoder.SetEscapeHTML(false)      // as in the response
	for i := range items {
		if marker != nil && cursor(&items[i]) <= *marker {
			continue
		}
		if size > wholeListBytes {
			return page, cursor(&items[i-1])
		}
		_ = encoder.Encode(&items[i]) // the types of the wire package can always be encoded
		page = append(page, items[i])
	}
	return page, ""
}

// byteCounter is a writer that only counts.
type byteCounter int

func (c *byteCounter) Write(p []byte) (int, error) {
	*c += byteCounter(len(p))
	return len(p), nil
}
