//go:build slow

package adoption

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testport"
)

func testTables(u *user) {
	const card = "4111-1111-1111-1111"
	for _, file := range regexp.MustCompile("(?s)```js\n// (\\S+)\n(.*?)```").FindAllStringSubmatch(manual.Read(u, manual.Tables), -1) {
		u.write(file[1], file[2])
	}
	u.write("dynalite.mjs", manual.Read(u, "test/adoption/testdata/dynalite.mjs"))
	u.check(os.Symlink(manual.Path(u, "test/clients/testdata/js/node_modules"), filepath.Join(u.shell.Dir, "node_modules")))
	address := testport.Addr(u)
	_, port, _ := strings.Cut(address, ":")
	u.setenv("AWS_ENDPOINT_URL_DYNAMODB=http://" + address)
	u.start("node dynalite.mjs "+port+" data", "listening")
	u.follow(manual.Tables, "Set up")
	u.run(0, `grep -rq '"1042"' data`) // so the search can see what is stored
	realcluster.WantNoPlaintext(u, filepath.Join(u.shell.Dir, "data"), card)

	u.setenv("KEY=" + u.run(0, "kmsd key show tables --json | jq -j .arn"))
	u.run(1, "kmsd key disable tables --yes; node order.mjs 1042", "is disabled")
	u.run(0, "kmsd key enable tables; kmsd key rotate tables; node order.mjs 1042", card)
}
