package luks

import (
	"path"
	"slices"
	"strings"
	"testing"
)

var crypttabLines = map[string][][3]string{
	"":                                    nil,
	"  # data /dev/vdb":                   nil,
	"data":                                nil,
	"data /dev/vdb":                       {{"data", "/dev/vdb", ""}},
	"\tdata\t/dev/vdb  /k.sock\r\n":       {{"data", "/dev/vdb", "/k.sock"}},
	"a /a\n\nb /b -":                      {{"a", "/a", ""}, {"b", "/b", "-"}},
	"data UUID=1234-ab none luks":         {{"data", "/dev/disk/by-uuid/1234-ab", "none"}},
	`data PARTUUID="1234-01"`:             {{"data", "/dev/disk/by-partuuid/1234-01", ""}},
	"data PARTLABEL='a/ü%'":               {{"data", `/dev/disk/by-partlabel/a\x2fü\x25`, ""}},
	"data LABEL=../x":                     {{"data", `/dev/disk/by-label/..\x2fx`, ""}},
	`my\040data /my\x20disk\\ /a\sb`:      {{"my data", `/my disk\`, "/a b"}},
	`data /a\9\`:                          {{"data", `/a\9\`, ""}},
	`data /a - _netdev,header=/h\,1,ro`:   {{"data", "/h,1", "-"}},
	"data /a - header=/one,header=/two":   {{"data", "/two", "-"}},
	"data /a - x-header=/h # header=/h":   {{"data", "/a", "-"}},
	"data /a - header=/h:1":               {{"data", "/h:1", "-"}},
	"data /a - header=/h.img:UUID=12-ab":  {{"data", "/run/systemd/cryptsetup/headerdev-data/h.img", "-"}},
	"data /a - header=h.img:/dev/sdb1,ro": {{"data", "/run/systemd/cryptsetup/headerdev-data/h.img", "-"}},
}

func TestCrypttab(t *testing.T) {
	t.Parallel()
	for text, want := range crypttabLines {
		if got := parseCrypttab(text); !slices.EqualFunc(got, want, func(e Entry, w [3]string) bool { return w == [3]string{e.Name, e.Header, e.KeyFile} }) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func FuzzCrypttab(f *testing.F) {
	for text := range crypttabLines {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		entries := parseCrypttab(text + "\nlast /dev/last")
		if entries[len(entries)-1] != (Entry{Name: "last", Header: "/dev/last"}) {
			t.Errorf("the text affects the next line: %q", entries)
		}
		for _, e := range entries {
			if e.Name == "" || e.Header == "" {
				t.Errorf("incomplete entry %q", e)
			}
		}
		if dir, _ := path.Split(DevicePath("LABEL=" + text)); !strings.HasSuffix(dir, "/by-label/") {
			t.Errorf("the label leads to %s", dir)
		}
	})
}
