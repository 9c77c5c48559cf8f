package integration_test

import (
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// editSignalScript has an editor that changes the file, leaves a swap file, and sends a signal to kmsd.
const editSignalScript = `
want() { [ "$1" = "$2" ] || { echo "$signal: got $1, want $2"; cat err; exit 1; }; }
cat >editor <<'END'
echo "$1" >path
stat -c %a "${1%/*}" "$1" | xargs >modes
stat -f -c %T "$1" >filesystem
echo B=2 >>"$1"
cp "$1" "$1.swp"
trap "$reaction" TERM
kill -$signal $PPID
while sleep 0.2; do kill -$signal $PPID; done
END
echo A=1 | "$kmsd" secret put env --env-file -
export VISUAL='A=1 sh editor' signal reaction='exit 0'
interrupt() {
	code=0
	"$kmsd" secret edit env 2>err || code=$?
	want "$code $(cat err)" '1 kmsd: nothing was stored: interrupted'
	want "$(cat modes filesystem | xargs)" '700 600 tmpfs'
	[ ! -e "$(dirname "$(cat path)")" ]
	want "$("$kmsd" secret get env)" '{"A":"1"}'
}
for signal in INT TERM HUP QUIT; do interrupt; done
signal=TERM reaction=
interrupt
`

func TestSecretEditCleansUpAfterASignal(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	if out, err := devCommand(t, "--", "sh", "-ec", editSignalScript).CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
}
