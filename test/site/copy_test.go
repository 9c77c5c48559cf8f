//go:build slow

package site_test

import (
	"encoding/json"
	"html"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// clickCopyButtons replaces a page with the text of each code block and what its button has copied.
const clickCopyButtons = `<script>
addEventListener('load', () => {
  let copied;
  document.execCommand = () => {
    copied = [...document.querySelectorAll('textarea[readonly]')].at(-1).value;
    return true;
  };
  const blocks = [...document.querySelectorAll('pre .clip-button')].map((button) => {
    const code = button.closest('pre').querySelector('code');
    copied = '';
    button.click();
    return { console: code.matches('.language-console'), text: code.textContent, copied };
  });
  document.body.innerHTML = '<output></output>';
  document.querySelector('output').textContent = JSON.stringify(blocks);
});
</script>`

var output = regexp.MustCompile(`(?s)<output>(\[.*)</output>`)

type codeBlock struct {
	Console      bool
	Text, Copied string
}

// checkCopyButtons compares what each button copies with the commands that the manual's tests run.
func checkCopyButtons(t *testing.T, site string) {
	all, err := os.ReadFile(filepath.Join(site, "print.html"))
	if err != nil {
		t.Fatal(err)
	}
	page := filepath.Join(t.TempDir(), "page.html")
	text := strings.Replace(string(all), "<head>", `<head><base href="file://`+site+`/">`+clickCopyButtons, 1)
	if err := os.WriteFile(page, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	match := output.FindStringSubmatch(render(t, page))
	if match == nil {
		t.Fatal("the buttons were not clicked")
	}
	var blocks []codeBlock
	if err := json.Unmarshal([]byte(html.UnescapeString(match[1])), &blocks); err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(blocks, func(b codeBlock) bool { return b.Console }) {
		t.Error("no console block has a button")
	}
	for _, block := range blocks {
		want := block.Text
		if block.Console {
			want = ""
			for _, step := range manual.Steps("```console\n" + block.Text + "```") {
				want += step.Command
			}
		}
		if want == "" || strings.TrimSpace(block.Copied) != strings.TrimSpace(want) {
			t.Errorf("the button of\n%s\ncopies\n%s", block.Text, block.Copied)
		}
	}
}
