package fsm_test

import (
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

const (
	linkLife = 300_000 // milliseconds
	linkGone = "The sign-in link was used or has expired."
)

var linkGoldens = []fsm.Args{createLink(1, "AIDAOWNER", start+linkLife), useLink(1)}

func createLink(n byte, owner string, expires int64) fsm.CreateConsoleLink {
	return fsm.CreateConsoleLink{Link: fsm.ConsoleLink{Hash: [32]byte{1, n}, Owner: owner, Expires: expires}}
}

func useLink(n byte) fsm.UseConsoleLink { return fsm.UseConsoleLink{Hash: [32]byte{1, n}} }

// linkArgs generates commands over a few links and owners.
func (g *generator) linkArgs() fsm.Args {
	n := byte(g.rng.IntN(8))
	if g.rng.IntN(3) == 0 {
		return useLink(n)
	}
	return createLink(n, []string{account, "AIDAOWNER"}[n%2], g.time+1+g.rng.Int64N(linkLife))
}

func TestConsoleLinksNeedVersion7(t *testing.T) {
	t.Parallel()
	for _, args := range linkGoldens {
		if since := command(t, fsm.ReqKey{}, fsm.Meta{}, args).Since(); since != 7 {
			t.Errorf("%T needs cluster version %d", args, since)
		}
	}
}

func TestConsoleLinkWorksOnce(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(createLink(1, account, start+linkLife))
	if r := d.do(createLink(1, "AIDAOTHER", start+linkLife)); !r.Conflict {
		t.Errorf("a taken hash: got %+v, want a conflict", r)
	}
	d.refused(useLink(2), awstypes.CodeInvalidIdentityToken, linkGone)
	d.ok(useLink(1))
	d.refused(useLink(1), awstypes.CodeInvalidIdentityToken, linkGone)
}

func TestConsoleLinksExpire(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	for n := range byte(32) {
		d.ok(createLink(n, account, start+linkLife))
	}
	d.time = start + linkLife - 1 // the next command has the time of the expiry
	d.refused(useLink(0), awstypes.CodeInvalidIdentityToken, linkGone)
	d.ok(createLink(100, account, d.time+linkLife))
	d.ok(createLink(101, "AIDAOTHER", d.time+linkLife))
	if n := d.TableSizes()["consoleLinks"]; n != 2 {
		t.Errorf("%d links remain, want the 2 new ones", n)
	}
}

func TestConsoleLinksOfAnOwnerAreBounded(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(createLink(200, "AIDAOTHER", d.time+linkLife))
	for n := range byte(40) {
		d.ok(createLink(n, account, d.time+linkLife))
	}
	if n := d.TableSizes()["consoleLinks"]; n != 33 {
		t.Errorf("there are %d links, want 32 and the other owner's", n)
	}
	d.refused(useLink(7), awstypes.CodeInvalidIdentityToken, linkGone)
	d.ok(useLink(8))
	d.ok(useLink(200))
}
