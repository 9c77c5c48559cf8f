package integration_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testhost"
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

// realEditorScript types $typo into $EDITOR on a terminal, leaves the reopened file $unchanged, and then types
// the $correction.
const realEditorScript = `
await() { until grep -aq "$1" screen; do kill -0 $session || { cat screen; exit 1; }; sleep 0.1; done; }
printf '{"A":"hunter2","port":5432}' | "$kmsd" secret put env
mkdir home
mkfifo keys
: >screen
HOME=$PWD/home TERM=vt100 VISUAL= script -qfec '"$kmsd" secret edit env' /dev/null <keys >screen &
session=$!
exec 3>keys
await 5432
printf "$typo" >&3
for keys in "$unchanged" "$correction"; do
	await 'Edit again'
	: >screen
	printf '\n' >&3
	await 5432
	printf "$keys" >&3
done
wait $session
"$kmsd" secret get env
! grep -r hunter home
`

func TestRealEditorsStoreOnlyTheCorrectedFile(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for editor, keys := range map[string]struct{ typo, unchanged, correction string }{
		"vim":  {`/^A\rCA="hunter3\033:wq\r`, `:wq\r`, `/^A\rA"\033:wq\r`},
		"nano": {`\016\016\013A="hunter3\r\017\r\030`, `\030`, `\027A=\r\005"\017\r\030`},
	} {
		t.Run(editor, func(t *testing.T) {
			t.Parallel()
			for _, tool := range []string{editor, "script"} {
				if _, err := exec.LookPath(tool); err != nil {
					testhost.Lacks(t, tool)
				}
			}
			out, err := devCommand(t, "--", "env", "EDITOR="+editor, "typo="+keys.typo, "unchanged="+keys.unchanged, "correction="+keys.correction,
				"sh", "-ec", realEditorScript).Output()
			if want := `{"A":"hunter3","port":5432}`; err != nil || !strings.Contains(string(out), want) {
				t.Errorf("got %q, %v, want %s", out, err, want)
			}
		})
	}
}
