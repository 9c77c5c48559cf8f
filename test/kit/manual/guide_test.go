package manual_test

import (
	"path"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// guidePages returns the pages that the index lists as the guide, in their order. The quick start is in the README.
func guidePages(t *testing.T) (pages []string) {
	for _, part := range []string{"Guide: start", "Guide: application teams", "Guide: operators"} {
		for _, m := range link.FindAllStringSubmatch(manual.Section(t, manual.Index, part), -1) {
			if !strings.HasPrefix(m[1], "../") {
				pages = append(pages, path.Join("docs", m[1]))
			}
		}
	}
	return pages
}

func TestGuideIsShortAndReadsInOrder(t *testing.T) {
	t.Parallel()
	pages, words := guidePages(t), 0
	for i, page := range pages {
		text := strings.TrimSpace(manual.Read(t, page))
		words += len(strings.Fields(text))
		lastParagraph := text[strings.LastIndex(text, "\n\n"):]
		if i+1 < len(pages) && !strings.Contains(lastParagraph, path.Base(pages[i+1])) {
			t.Errorf("%s does not end with a link to %s", page, pages[i+1])
		}
	}
	if words > 22_000 {
		t.Errorf("the guide has %d words: move rare cases to the pages behind it", words)
	}
}
