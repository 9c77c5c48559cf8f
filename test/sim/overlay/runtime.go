package overlay

import (
	"embed"
	"fmt"
	"path/filepath"
	"runtime"
)

// added holds the files that are added to packages. They use those packages' unexported names, so
// they compile only there.
//
//go:embed testdata
var added embed.FS

// Runtime adds the changes to Go's standard library that package simrt needs. goroot is the
// toolchain's directory, and module is the root of this repository.
func (o *Overlay) Runtime(goroot, module string) error {
	src := filepath.Join(goroot, "src") + "/"
	o.addFile(src+"runtime/sim.go", "runtime.go")
	o.addFile(src+"syscall/sim.go", "syscall.go")
	o.addFile(src+"internal/runtime/maps/sim.go", "maps.go")
	o.addFile(src+"crypto/internal/sysrand/sim.go", "sysrand.go")
	o.addFile(filepath.Join(module, "test/sim/simrt/runtime.go"), "simrt.go")
	o.editScheduler(src)
	o.editRandomness(src)
	o.editMaps(src)
	o.editTime(src)
	o.editFiles(src)
	o.editNames(src)
	o.editSpeed(src)
	if err := o.Err(); err != nil {
		return fmt.Errorf("the simulator's changes do not fit this release of Go; update test/sim/overlay:\n%w", err)
	}
	return nil
}

func (o *Overlay) addFile(path, name string) {
	text, err := added.ReadFile("testdata/" + name)
	if err != nil {
		o.errs = append(o.errs, err)
	}
	o.Add(path, string(text))
}

// editScheduler makes the seed choose the next goroutine, turns preemption off, and lets every
// goroutine belong to a simulated process.
func (o *Overlay) editScheduler(src string) {
	proc := src + "runtime/proc.go"
	o.Before(src+"runtime/runtime2.go", "bubble  *synctestBubble", "simProcess *SimProcess")
	o.Before(proc, "newg.bubble = callergp.bubble", "newg.simProcess = callergp.simProcess")
	o.After(proc, "func runqput(pp *p, gp *g, next bool) {", "if simEnqueue(gp) { return }")
	o.After(proc, "func globrunqput(gp *g) {", "if simEnqueue(gp) { return }")
	o.Replace(proc, "\t// Poll network.\n", "\tif gp := simDequeue(); gp != nil { return gp, false, false }\n")
	o.After(proc, "func retake(now int64) uint32 {", "if simRunning { return 0 }")
	// Time must also pass while a goroutine waits for another one's write to the same file.
	const waitForFile = "func poll_runtime_Semacquire(addr *uint32) {\n\tsemacquire1(addr, false, semaBlockProfile, 0, "
	o.Replace(src+"runtime/sema.go", waitForFile+"waitReasonSemacquire)", waitForFile+"waitReasonSyncMutexLock)")
}

// editRandomness derives every random choice from the seed, including those of crypto/rand.
func (o *Overlay) editRandomness(src string) {
	rand := src + "runtime/rand.go"
	o.Before(rand, "globalRand.state.Init(*seed)", "clear(seed[:])")
	o.After(rand, "func rand() uint64 {", "if gp := getg(); gp.bubble != nil || gp != gp.m.g0 { return simRand() }")
	o.After(rand, "func maps_rand() uint64 {", "if getg().bubble == nil { return 1 }")
	o.Replace(src+"runtime/select.go", "j := cheaprandn(uint32(norder + 1))", "j := randn(uint32(norder + 1))")
	// A timer gets its rank among ties when it is created, because select starts timers in the order of addresses.
	o.Replace(src+"runtime/time.go", "t.rand = cheaprand()", "")
	o.After(src+"runtime/time.go", "func (t *timer) init(f func(arg any, seq uintptr, delay int64), arg any) {", "t.rand = rand32()")
	o.After(src+"crypto/internal/sysrand/rand.go", "func Read(b []byte) {", "if simRead(b) { return }")
}

// editMaps makes the iteration order of maps independent of addresses.
func (o *Overlay) editMaps(src string) {
	dir := src + "internal/runtime/maps/"
	for _, name := range []string{"map.go", "runtime.go", "table.go"} {
		o.replaceAll(dir+name, "typ.Hasher(", "simHash(typ, ")
	}
	const inlinedHash = "if memHashAESImplemented && UseAeshash {"
	o.replaceAll(dir+"runtime_fast64.go", inlinedHash, "if simByAddress(typ) { hash = m.seed } else "+inlinedHash)
	o.After(dir+"table.go", "func (t *table) split(typ *abi.MapType, m *Map) {", "simCheckSplit(typ)")
}

// editTime gives each process a wall clock of its own, next to the monotonic clock that all share.
func (o *Overlay) editTime(src string) {
	o.After(src+"runtime/time.go", "func time_runtimeNow() (sec int64, nsec int32, mono int64) {",
		"if getg().bubble != nil { return simNow() }")
	o.Replace(src+"time/time.go", "var startNano int64 = runtimeNano() - 1", "var startNano int64")
	o.After(src+"runtime/sema.go", "func internal_sync_nanotime() int64 {", "if b := getg().bubble; b != nil { return b.now }")
	o.After(src+"time/sleep.go", "func AfterFunc(d Duration, f func()) *Timer {",
		"p, call := runtime.SimCurrent(), f; f = func() { p.Enter(); call() }")
	o.After(src+"time/sleep.go", "\npackage time", `; import "runtime"`)
}

// editFiles reports every system call that changes a file to a hook, and turns file locks off.
func (o *Overlay) editFiles(src string) {
	calls := src + "syscall/zsyscall_linux_" + runtime.GOARCH + ".go"
	hook := func(signature, call string) {
		o.After(calls, signature+" {", "if err = SimBefore(SimCall{"+call+"}); err != nil { return }")
	}
	hook("func write(fd int, p []byte) (n int, err error)", `Op: "write", FD: fd, Offset: -1, Size: len(p)`)
	hook("func pwrite(fd int, p []byte, offset int64) (n int, err error)", `Op: "write", FD: fd, Offset: offset, Size: len(p)`)
	hook("func Ftruncate(fd int, length int64) (err error)", `Op: "truncate", FD: fd, Offset: length`)
	hook("func Fsync(fd int) (err error)", `Op: "sync", FD: fd`)
	hook("func Fdatasync(fd int) (err error)", `Op: "sync", FD: fd`)
	hook("func Mkdirat(dirfd int, path string, mode uint32) (err error)", `Op: "create", Path: path`)
	hook("func unlinkat(dirfd int, path string, flags int) (err error)", `Op: "remove", Path: path`)
	hook("func Renameat(olddirfd int, oldpath string, newdirfd int, newpath string) (err error)",
		`Op: "rename", Path: oldpath, NewPath: newpath`)
	o.After(calls, "func openat(dirfd int, path string, flags int, mode uint32) (fd int, err error) {",
		`if flags&O_CREAT != 0 { if err = SimBefore(SimCall{Op: "create", Path: path}); err != nil { return } }`)
	o.After(src+"internal/syscall/unix/at.go", "func Unlinkat(dirfd int, path string, flags int) error {",
		`if err := syscall.SimBefore(syscall.SimCall{Op: "remove", Path: path}); err != nil { return err }`)
	o.After(src+"syscall/syscall_linux.go", "func Syscall(trap, a1, a2, a3 uintptr) (r1, r2 uintptr, err Errno) {",
		"if trap == SYS_FLOCK { return }")
	o.Replace(src+"os/stat_linux.go", "time.Unix(fs.sys.Mtim.Unix())", "time.Unix(0, syscall.SimModTime())")
}

// editNames passes the lookups of IP addresses to a hook.
func (o *Overlay) editNames(src string) {
	o.addFile(src+"net/sim.go", "net.go")
	o.After(src+"net/lookup.go", "func (r *Resolver) lookupIPAddr(ctx context.Context, network, host string) ([]IPAddr, error) {",
		"return simLookup(ctx, host)")
}

// editSpeed removes work that no check depends on: page faults, and most of the arithmetic in a TLS
// handshake. Both sides of a key exchange still agree, and a wrong signature is still rejected.
func (o *Overlay) editSpeed(src string) {
	o.Before(src+"runtime/mem_linux.go", "if debug.disablethp != 0 {", "sysHugePageOS(v, n)")
	o.After(src+"crypto/ecdh/x25519.go", "func x25519ScalarMult(dst, scalar, point []byte) {",
		"for i := range dst { dst[i] = scalar[i] ^ point[i] }; return")
	o.addFile(src+"crypto/ecdsa/sim.go", "ecdsa.go")
	o.Replace(src+"crypto/ecdsa/ecdsa.go", "func SignASN1(", "func simSign(")
	o.After(src+"crypto/ecdsa/ecdsa.go", "func VerifyASN1(pub *PublicKey, hash, sig []byte) bool {",
		"if simSigned[simSignature(pub, hash, sig)] { return true }")
}
