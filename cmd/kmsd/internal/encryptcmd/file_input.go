package encryptcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync/atomic"

	"golang.org/x/term"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// fileInput is a named file or standard input. It counts the bytes read.
type fileInput struct {
	name     string // escaped, for messages
	src      io.Reader
	opened   *os.File    // nil for standard input
	info     fs.FileInfo // nil unless the input is a regular file
	consumed atomic.Int64
}

func openFileInput(ctx context.Context, std *cli.Streams, path string) (*fileInput, error) {
	std.ReserveInputFor(path)
	in := &fileInput{name: "standard input", src: std.In}
	if path != standardStream {
		file, err := cli.Interruptible(ctx, func() (*os.File, error) { return os.Open(path) })
		if err != nil {
			return nil, err
		}
		in.name, in.src, in.opened = safetext.Line(path), file, file
	}
	switch info := statStream(in.src); {
	case info != nil && info.IsDir():
		in.close()
		return nil, fmt.Errorf("%s is a directory: name a file, or pipe an archive from tar", in.name)
	case info != nil && info.Mode().IsRegular():
		in.info = info
	}
	return in, nil
}

func (in *fileInput) Read(p []byte) (int, error) {
	n, err := in.src.Read(p)
	in.consumed.Add(int64(n))
	return n, err
}

func (in *fileInput) close() {
	if in.opened != nil {
		_ = in.opened.Close() // it was only read
	}
}

// promptOnTerminal says how to end the input, if a person types it.
func (in *fileInput) promptOnTerminal(std *cli.Streams) {
	if isTerminalStream(in.src) {
		fmt.Fprintln(std.Err, "kmsd: reading from the terminal; press Ctrl-D to finish, or Ctrl-C to cancel")
	}
}

// headerBufferSize is large enough for envelope.Open to use the buffer as its own, and so to leave an
// input of another format in it.
const headerBufferSize = 16 << 10

// openMessage reads the header of an encrypted input.
func (in *fileInput) openMessage(ctx context.Context) (*envelope.Message, error) {
	if isTerminalStream(in.src) {
		return nil, &cli.ExitError{Code: cli.ExitUsage, Err: errors.New("the input is a terminal: name an encrypted file, or pipe one in")}
	}
	src := bufio.NewReaderSize(in, headerBufferSize)
	message, err := cli.Interruptible(ctx, func() (*envelope.Message, error) { return envelope.Open(src) })
	if errors.Is(err, envelope.ErrNotEncrypted) && in.consumed.Load() > 0 {
		start, _ := src.Peek(src.Buffered()) // it reads nothing, so it cannot fail
		if isAWSCiphertext(decodeCiphertext(start)) {
			return nil, in.blame(fmt.Errorf("%w in the AWS Encryption SDK's format\n%s", envelope.ErrNotEncrypted, awsCiphertextAdvice))
		}
		err = fmt.Errorf("%w; kmsd decrypt --raw reads ciphertexts of the KMS API and of RSA keys", err)
	}
	return message, in.blame(err)
}

// isEmptyStream reports whether standard input or a pipe has given nothing, as when the input was
// forgotten or the program that feeds it has failed.
func (in *fileInput) isEmptyStream() bool {
	info := statStream(in.src)
	return in.src != nil && in.consumed.Load() == 0 && (in.opened == nil || info != nil && info.Mode()&fs.ModeNamedPipe != 0)
}

// blame adds the input's name to an error.
func (in *fileInput) blame(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", in.name, err)
}

// statStream describes the file behind a reader or writer, or returns nil.
func statStream(stream any) fs.FileInfo {
	if file, ok := stream.(*os.File); ok {
		if info, err := file.Stat(); err == nil {
			return info
		}
	}
	return nil
}

func isTerminalStream(stream any) bool {
	file, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}
