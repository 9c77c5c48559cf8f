package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const shop = `# A comment.
service shop
	version 1
	protocol query
	namespace urn:shop

operation Buy
	input Order
	error SoldOut

string Item
	max 9
	pattern [a-z #]+

list Items
	element Item

structure Order
	Gift Item
	Items Items required
`

const shopModel = `{"metadata": {"apiVersion": "1", "protocol": "query", "xmlNamespace": "urn:shop"},
"operations": {"Sell": {}, "Buy": {"input": {"shape": "Order"}, "errors": [{"shape": "Empty"}], "documentation": "Prose."}},
"shapes": {"Empty": {"type": "structure", "error": {"code": "SoldOut"}}, "Price": {"type": "double"},
	"Order": {"type": "structure", "required": ["Items"], "members": {"Gift": {"shape": "Item"}, "Items": {"shape": "Items"}}},
	"Items": {"type": "list", "member": {"shape": "Item"}},
	"Item": {"type": "string", "max": 9, "pattern": "[a-z #]+"}}}`

// buildShop builds a description, and refreshes it first if there is a model.
func buildShop(t *testing.T, text, model string, report io.Writer) (map[string][]byte, error) {
	t.Helper()
	dir, models := filepath.Join(t.TempDir(), "shop"), ""
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := write(dir, map[string][]byte{descriptionFile: []byte(text), "shop-service-2.json": []byte(model)}); err != nil {
		t.Fatal(err)
	}
	if model != "" {
		models = dir
	}
	return build(dir, models, report)
}

func TestDescriptionFromAnyEditor(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		shop, "\ufeff" + shop, strings.TrimSpace(shop), strings.ReplaceAll(shop, "\n", " \r\n\r\n"), strings.ReplaceAll(shop, "\t", "  "),
	} {
		if d, err := parse("api.txt", []byte(text)); err != nil || string(d.format()) != shop {
			t.Errorf("%q: got another description, or %v", text, err)
		}
	}
}

func TestMistakesHaveAPosition(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ old, new, want string }{
		{shop, "", `1: the line "service NAME" is missing`},
		{"service shop", "", "3: a description has one block"},
		{"service shop", "service mall", "2: the service must have the name"},
		{"query", "json", "2: the protocol must be"},
		{"operation Buy", "operation Buy now", "7: operation needs one name"},
		{"\tinput", "input", `8: "input" is neither`},
		{"input Order", "input Odor", `8: shape "Odor" is not defined`},
		{"input Order", "input Item", "8: Item is not a structure"},
		{"input Order", "", "18: structure Order is not used"},
		{"SoldOut", "SoldOut # why", "9: error takes one value"},
		{"max 9", "most 9", `12: string Item has no property "most"`},
		{"max 9", "max nine", `12: "nine" is not an integer`},
		{"max 9", "max -1", "12: a length cannot be negative"},
		{"max 9", "max\u00a09", "12: the line contains a no-break space"},
		{"max 9", "sensitive false", "12: sensitive takes no value"},
		{"max 9", "max 9\n\tmin 10", "13: min is greater"},
		{"max 9", "max 9\n\tmax 8", `13: "max 8" is already defined`},
		{"[a-z #]+", "(", "11: Order.Gift: translating pattern"},
		{"list Items", "list Item", `15: "list Item" is already defined`},
		{"element Item", "", `15: list Items needs a line "element"`},
		{"element Item", "element Order", "18: Order contains itself"},
		{"required", "needed", "20: a member is"},
	} {
		_, err := buildShop(t, strings.Replace(shop, tt.old, tt.new, 1), "", io.Discard)
		if err == nil || !strings.Contains(err.Error(), "api.txt:"+tt.want) {
			t.Errorf("%q: got %v, want api.txt:%s", tt.new, err, tt.want)
		}
	}
}

func TestRefresh(t *testing.T) {
	t.Parallel()
	edit := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(shop) }
	for name, tt := range map[string]struct {
		text   string
		kept   bool // otherwise the result is shop
		report string
	}{
		"only names":      {"# A comment.\nservice shop\noperation Buy", false, "AWS also has the operation Sell"},
		"changed bound":   {edit("max 9", "max 5"), false, "api.txt:12: max 5: replaced by max 9"},
		"unused shape":    {shop + "blob Old", false, "blob Old: removed"},
		"corrected line":  {edit("max 9", "# kmsd: Observed.\n\tmax 5"), true, ""},
		"corrected block": {edit("string Item\n\tmax 9", "# kmsd: Unlimited.\nstring Item"), true, ""},
		"added member":    {shop + "\tRush Rush\n\nboolean Rush\n", true, "Rush Rush: kept"},
		"added error":     {edit("SoldOut", "SoldOut\n\terror Closed"), true, "error Closed: kept"},
		"added operation": {edit("operation Buy", "operation Ask\n\noperation Buy"), true, "operation Ask: kept"},
		"comments":        {edit("max 9", "# Why.\n\tmax 9") + "\n# The end.\n", true, ""},
	} {
		want := shop
		if tt.kept {
			want = tt.text
		}
		var report strings.Builder
		files, err := buildShop(t, tt.text, shopModel, &report)
		if got := string(files[descriptionFile]); err != nil || got != want || !strings.Contains(report.String(), tt.report) {
			t.Errorf("%s: got %v\n%s%s\nwant\n%s%s", name, err, got, &report, want, tt.report)
		}
	}
}

func TestRefreshRefusesUnsupportedModels(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ old, new, want string }{
		{shopModel, "{", "shop-service-2.json"},
		{shopModel, "{}", "no operations"},
		{`"list"`, `"list", "flattened": true`, "flattened lists"},
		{`"Gift": {`, `"Gift": {"locationName": "g", `, "other names on the wire"},
		{`"string"`, `"double"`, `type "double"`},
		{`"input"`, `"output"`, "result wrapper"},
		{`#]+`, `#]+ `, "white space"},
		{`"max": 9`, `"enum": ["a b"]`, "enum takes one value"},
	} {
		_, err := buildShop(t, shop, strings.Replace(shopModel, tt.old, tt.new, 1), io.Discard)
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want an error with %q", tt.new, err, tt.want)
		}
	}
}

// FuzzDescription checks that formatting is stable, and that every error has a position.
func FuzzDescription(f *testing.F) {
	f.Add([]byte(shop))
	f.Add([]byte(strings.NewReplacer("query", "json", "namespace", "target", "error SoldOut", "output Order").Replace(shop)))
	f.Fuzz(func(t *testing.T, data []byte) {
		d, err := parse("api.txt", data)
		if err == nil {
			if again, err := parse("api.txt", d.format()); err != nil || !bytes.Equal(again.format(), d.format()) {
				t.Fatalf("%q changes when it is parsed again: %v", d.format(), err)
			}
			_, err = d.generate()
		}
		if err != nil && !strings.HasPrefix(err.Error(), "api.txt:") {
			t.Errorf("the error has no position: %v", err)
		}
	})
}
