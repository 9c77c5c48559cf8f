package integration_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

// nobodyID is the user and group that replace root.
const nobodyID = 65534

const supervisedPrelude = `
want() { [ "$1" = "$2" ] || { echo "got $1, want $2"; exit 1; }; }
refused() { text=$1; shift; if ./kmsd run "$@" -- touch started 2>err; then exit 1; fi; cat err; grep -q -e "$text" err; [ ! -e started ]; }
await() { tries=1800; until "$@"; do tries=$((tries - 1)); [ $tries != 0 ] || { echo "timed out: $*"; tail ./*.log; exit 1; }; sleep 0.1; done; }
logged() { await grep -qs -e "$2" "$1.log"; }
ended() { ! grep -qs '^State:.[^Z]' "/proc/$1/status"; }
`

// runUnprivileged runs a script under kmsd dev, with a directory in memory as $memory. It does not run as
// root, who can read every process's descriptors.
func runUnprivileged(t *testing.T, script string) {
	t.Helper()
	dir, memory := scriptDirectory(t, ""), scriptDirectory(t, "/dev/shm")
	if out, err := exec.Command("install", fastBinary, filepath.Join(dir, "kmsd")).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	cmd := exec.Command("./kmsd", "dev", "--", "sh", "-ec", supervisedPrelude+script)
	cmd.Dir = dir
	cmd.Env = []string{"PATH=/usr/bin:/bin", "HOME=" + dir, "TMPDIR=" + dir, "memory=" + memory}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if os.Geteuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: nobodyID, Gid: nobodyID}
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, out)
		if cmd.Process != nil {
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) // the script's background commands
		}
	}
}

// scriptDirectory returns a directory of the script's user, who may not be able to enter t.TempDir.
func scriptDirectory(t *testing.T, parent string) string {
	dir, err := os.MkdirTemp(parent, "kmsd-run-")
	if err == nil && os.Geteuid() == 0 {
		err = os.Chown(dir, nobodyID, nobodyID)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func TestRunFileDir(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	if _, err := exec.LookPath("ssh"); err != nil {
		testhost.Lacks(t, "OpenSSH's client")
	}
	runUnprivileged(t, `
ssh-keygen -q -t ed25519 -N '' -f key
./kmsd secret put key --file key
printf 'User stored\n' | ./kmsd secret put config --file -
mkdir "$memory/other"
run() { ./kmsd run --file-dir "$memory" --file KEY=secret:key --file CONFIG=secret:config -- "$@"; }
want "$(run sh -c 'exec ssh-keygen -y -f "$KEY"')" "$(cat key.pub)"
# ssh closes its descriptors. With -G, it only prints its settings.
for program in 'exec ssh -T -G -F "$CONFIG" localhost' 'cat "$(realpath "$CONFIG")"'; do
	want "$(run sh -c "$program" | grep -ic '^user stored')" 1
	want "$(./kmsd run --file CONFIG=secret:config -- sh -c "$program" | grep -ic '^user stored')" 0
done
want "$(run sh -c 'stat --printf "%a %F," "${KEY%/*}" "$KEY"; echo "${KEY%/*/*}"')" "700 directory,400 regular file,$memory"
want "$(echo a | run sh -c 'cat; umask; cat <&3' 3<key.pub)" "$(echo a; umask; cat key.pub)"
(cd "$memory" && "$HOME/kmsd" run --file-dir . --file KEY=secret:key -- sh -c 'cd && cmp key "$KEY"')
run sh -c 'ln -s "$memory/other" "${KEY%/*}/link"; touch "$memory/other/kept"'
want "$(run sh -c 'exit 42' || echo $?)" 42
want "$(run sh -c 'kill -TERM $PPID; exec sleep 600' || echo $?)" 143
want "$(run sh -c 'kill -KILL $$' || echo $?)" 137
install key.pub text
want "$(run ./text || echo $?)" 126
refused 'no such file' --file-dir "$memory/absent" --file A=secret:key
refused 'not a directory' --file-dir "$memory/other/kept" --file A=secret:key
refused 'is empty' --file-dir '' --file A=secret:key
refused 'needs --file' --file-dir "$memory" --env A=secret:key
refused ResourceNotFound --file-dir "$memory" --file A=secret:key --file B=secret:absent
run sh -c 'chmod 500 "${KEY%/*}"' 2>err
left=$(sed -n 's/.*: remove \(.*\) yourself/\1/p' err)
refused 'permission denied' --file-dir "$left" --file A=secret:key
chmod 700 "$left" && rm -r "$left"
want "$(ls "$memory"),$(ls "$memory/other")" other,kept
`)
}

func TestRunFileDirRefusesDisks(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	var fs unix.Statfs_t
	if err := unix.Statfs(os.TempDir(), &fs); err != nil || fs.Type == unix.TMPFS_MAGIC {
		testhost.Lacks(t, "a TMPDIR on a disk")
	}
	runUnprivileged(t, `
printf a | ./kmsd secret put a
ln -s "$HOME" "$memory/link"
refused 'not in memory' --file-dir . --file A=secret:a
refused 'not in memory' --file-dir "$memory/link" --file A=secret:a
`)
}

func TestRunDecryptsOnlyWithTheNamedKey(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	runUnprivileged(t, `
./kmsd key create shop
./kmsd key create other
printf a | ./kmsd encrypt --key other -o file.enc
want "$(./kmsd run --env A=file:file.enc -- printenv A)" a
want "$(./kmsd run --key shop --key other --env A=file:file.enc -- printenv A)" a
refused 'decrypting file.enc' --key shop --env A=file:file.enc
refused 'decrypting file.enc' --key shop --file A=file:file.enc --watch 1m
`)
}

// A shell shows 143 both for the signal and for the exit code. Like systemd, xargs tells them apart.
func TestRunEndsWithItsProgramsSignal(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	runUnprivileged(t, `
printf a | ./kmsd secret put a
killed=125 failed=123
result() { xargs ./kmsd run $watch --file-dir "$memory" --file A=secret:a -- sh -c "$1" </dev/null || echo $?; }
for watch in '' --watch=1m; do
	want "$(result 'kill $PPID; exec sleep 600')" $killed
	want "$(result 'exit 143')" $failed
	want "$(ls "$memory")" ''
done
`)
}

func TestRunWatch(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	maxKiB := "39000"
	if raceDetector && fastBinary == binary {
		maxKiB = "4000000" // the detector keeps its shadow memory
	}
	runUnprivileged(t, `
./kmsd key create shop
store() {
	printf $1 | ./kmsd secret put value --key shop
	{ head -c 48000000 /dev/zero; printf $1; } | ./kmsd encrypt --key shop >next.enc
	mv next.enc large.enc
}
store one
refused 'at least 10s' --watch 9s --env A=secret:value
refused 'at least 10s' --watch 0 --env A=secret:value
refused positive --watch 1m --stop-timeout 0 --env A=secret:value
mkfifo pipe
refused 'regular file' --watch 1m --env A=file:pipe
want "$(./kmsd run --watch 1m --file A=secret:value -- sh -c 'cat "$A" - <&3; umask; exit 42' 3</dev/null || echo $?)" "$(echo "one$(umask)"; echo 42)"

program='echo "$$ has $(tail -c 3 "$A")"; exec sleep 600'
./kmsd run --watch 10s --file A=file:large.enc -- sh -c "$program" >large.log 2>&1 &
large=$!
./kmsd run --watch 10s --stop-timeout 100ms --file-dir "$memory" --file A=secret:value -- sh -c "trap '' TERM; $program" >stubborn.log 2>&1 &
stubborn=$!
small() { [ "$(awk '/^VmRSS/ { print $2 }' /proc/$large/status)" -lt `+maxKiB+` ]; }
logged large 'has one'
logged stubborn 'has one'
await small
store two
cp kmsd upgraded && mv upgraded kmsd
logged large 'has two'
logged stubborn 'has two'
logged stubborn 'raise --stop-timeout'
await small
for pid in $(sed -n 's/ has one//p' ./*.log); do ended $pid; done
want "$(cat "$memory"/*/A)" two

kill $stubborn
kill -KILL $large
wait $stubborn || code=$?
want "$code,$(ls "$memory")" 137,
for pid in $(sed -n 's/ has two//p' ./*.log); do await ended $pid; done
`)
}
