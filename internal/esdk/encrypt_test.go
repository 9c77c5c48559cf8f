package esdk

import (
	"strings"
	"testing"
)

func TestSequenceNumberCannotWrap(t *testing.T) {
	t.Parallel()
	for content, fits := range map[string]bool{"": true, "x": false} {
		source := plaintextSource{src: strings.NewReader(content), frameLength: 1, sequence: finalMarker - 1}
		if _, err := source.next(make([]byte, 1)); (err == nil) != fits {
			t.Errorf("the frame with the highest number holds %q: error %v", content, err)
		}
	}
}
