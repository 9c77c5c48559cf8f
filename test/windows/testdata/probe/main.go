// Command probe plays the other programs on a Windows machine. Its first argument selects one.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"golang.org/x/sys/windows"

	"github.com/kmsd/kmsd/kmsdtest"
)

func main() {
	args := os.Args[2:]
	switch os.Args[1] {
	case "show":
		fmt.Printf("%q\n%s\n", args, strings.Join(os.Environ(), "\n"))
	case "exit":
		os.Exit(must(strconv.Atoi(args[0])))
	case "browse":
		check(os.WriteFile(args[0], []byte(args[1]+"\n"), 0o600))
	case "sdk":
		cfg := must(config.LoadDefaultConfig(context.Background(), config.WithSharedConfigProfile(args[0])))
		fmt.Println(*must(sts.NewFromConfig(cfg).GetCallerIdentity(context.Background(), nil)).Arn)
	case "hold": // runs a command while a file is open
		defer must(os.Open(args[0])).Close()
		run(args[1:])
	case "with-home": // Wine does not pass HOME on
		check(os.Setenv("HOME", args[0]))
		run(args[1:])
	case "await-interrupt":
		interrupt := make(chan os.Signal, 1)
		signal.Notify(interrupt, os.Interrupt)
		fmt.Println("waiting")
		<-interrupt
		time.Sleep(time.Second) // kmsd must wait for a program's cleanup
		os.Exit(42)
	case "kill-parent":
		check(must(os.FindProcess(os.Getppid())).Kill())
		time.Sleep(time.Minute)
		fmt.Println("survived")
	case "detach": // leaves a child that needs the end of its parent's parent
		cmd := exec.Command(os.Args[0], "outlive", strconv.Itoa(os.Getppid()))
		cmd.Stdout = os.Stdout
		started := must(cmd.StderrPipe())
		check(cmd.Start())
		must(io.ReadAll(started))
	case "break-away":
		cmd := exec.Command(os.Args[0], "exit", "0")
		cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.CREATE_BREAKAWAY_FROM_JOB}
		check(cmd.Run())
	case "outlive":
		other := must(os.FindProcess(must(strconv.Atoi(args[0]))))
		os.Stderr.Close()
		must(other.Wait())
		time.Sleep(time.Second)
		fmt.Println("survived")
	case "watch-prompt":
		watchPrompt(args)
	case "kmsdtest":
		kmsdtest.Start(fakeTest{})
	}
}

func run(args []string) {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	check(cmd.Run())
}

// watchPrompt runs a command, and reports the console's mode at its hidden prompt and afterward. Wine has no
// clipboard keys, but the classic console pastes on Ctrl-V in just the modes that this accepts.
func watchPrompt(args []string) {
	mode := func() (bits uint32) {
		check(windows.GetConsoleMode(windows.Stdin, &bits))
		return bits
	}
	check(windows.SetConsoleMode(windows.Stdin, mode()|windows.ENABLE_VIRTUAL_TERMINAL_INPUT)) // as an earlier program may leave it
	before := mode()
	signal.Notify(make(chan os.Signal, 1), os.Interrupt)
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	check(cmd.Start())
	for mode()&windows.ENABLE_ECHO_INPUT != 0 {
		time.Sleep(10 * time.Millisecond)
	}
	pastes := mode()&(windows.ENABLE_PROCESSED_INPUT|windows.ENABLE_VIRTUAL_TERMINAL_INPUT) == windows.ENABLE_PROCESSED_INPUT
	fmt.Printf("pastes=%t\n", pastes)
	err := cmd.Wait()
	fmt.Printf("failed=%t,restored=%t\n", err != nil, mode() == before)
}

type fakeTest struct{ testing.TB }

func (fakeTest) Helper()           {}
func (fakeTest) Fatal(args ...any) { log.Fatal(args...) }

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
