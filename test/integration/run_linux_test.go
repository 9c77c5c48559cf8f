package integration_test

import (
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// runScript checks kmsd run as an application that has only the rights from kmsd app create.
const runScript = `
kmsd() { "$kmsd" "$@"; }
want() { [ "$1" = "$2" ] || { echo "got $1, want $2"; exit 1; }; }
refused() { text=$1; shift; if kmsd run "$@" -- touch started 2>err; then exit 1; fi; cat err; grep -q "$text" err; [ ! -e started ]; }
kmsd key create shop
printf 'A="$1 x"\nEMPTY=\nOLD=stored\nAWS_SECRET_ACCESS_KEY=stored\n' | kmsd secret put env --env-file - --key shop
printf 'ld_preload=x' | kmsd secret put loader --env-file -
printf '{"A":1,"A":2}' | kmsd secret put twice
printf '{"LD_PRELOAD=x":1}' | kmsd secret put smuggled
echo | kmsd secret put blank --file -
printf db | kmsd parameter put /shop/db/host-name --key shop
printf 'a\0b' | kmsd encrypt --key shop -o file.enc
refused 'take over' --secret loader
refused twice --secret twice
refused 'no variable can have' --secret smuggled
refused 'set twice' --env A=secret:env#A --env A=secret:env
refused 'is empty' --env A=secret:env#EMPTY
refused 'is empty' --file A=secret:blank
refused 'no field' --env A=secret:env#ABSENT
refused ResourceNotFound --secret env --secret absent
refused 'no parameter' --parameter-path /sho
refused binary --env A=file:file.enc
kmsd login "$AWS_ENDPOINT_URL" --profile default </dev/null
eval "$(kmsd app create shop --key shop --secret env --parameter-path /shop)"
refused 'no permission' --secret loader
want "$(OLD=mine NEW=mine "$kmsd" run --secret env --parameter-path /shop/ --env NEW=parameter:/shop/db/host-name -- \
	sh -c 'echo "$A,${EMPTY-unset},$OLD,$NEW,$DB_HOST_NAME,$AWS_SECRET_ACCESS_KEY,$(umask)"' 2>err)" "\$1 x,,mine,db,db,stored,$(umask)"
grep -q 'OLD is already set' err
want "$(kmsd run --secret env --keep-credentials -- printenv AWS_ACCESS_KEY_ID)" "$AWS_ACCESS_KEY_ID"
want "$(kmsd run --key shop --file F=file:file.enc -- sh -c 'echo x 2>&- >>$F; cat $F $F | tr "\0" 0; stat -Lc %a $F')" a0ba0b400
want "$(kmsd run --secret env -- sh -c 'exit 42' || echo $?)" 42
want "$(kmsd run --secret env -- ./absent || echo $?)" 127
kmsd run --secret env -- "$kmsd" whoami | grep "no credentials"
mkfifo ready
"$kmsd" run --secret env -- sh -c 'echo $$ >ready; exec sleep 600' &
want "$(cat ready)" $!
kill $!
wait $! || want $? 143
`

func TestRun(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	if out, err := devCommand(t, "--", "sh", "-ec", runScript).CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
}
