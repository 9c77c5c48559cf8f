package encryptcmd

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/crypto"
)

// A file that is encrypted twice shows only its outer key, so its owner may delete the inner one.

// checkedInput applies checkSecondLayer to the beginning of the input, and returns a reader of the whole.
func (c *Encrypt) checkedInput(std *cli.Streams, in *fileInput) (io.Reader, error) {
	if isTerminalStream(in.src) { // it reports its end only once
		return in, nil
	}
	head, err := io.ReadAll(io.LimitReader(in, headerBufferSize))
	if err != nil {
		return nil, err
	}
	return io.MultiReader(bytes.NewReader(head), in), c.checkSecondLayer(std, in, head)
}

// checkSecondLayer refuses an encrypted input that would be replaced, and warns of any other. head is its beginning.
func (c *Encrypt) checkSecondLayer(std *cli.Streams, in *fileInput, head []byte) error {
	_, notMessage := envelope.Open(bytes.NewReader(head))
	_, notCiphertext := crypto.ParseBlob(head) // as --raw writes it under a symmetric key
	if notMessage != nil && notCiphertext != nil {
		return nil
	}
	if c.Output == standardStream || !fileBeginsWith(c.Output, head) { // the input may come through a pipe
		fmt.Fprintf(std.Err, "kmsd: warning: %s is already encrypted, so decrypting the output will also need its key\n", in.name)
		return nil
	}
	advice := "To change its key, use kmsd rewrap"
	if notMessage != nil {
		advice = "To change its key, first run kmsd decrypt --raw"
	}
	return cli.Usagef("the file is already encrypted, so it was not replaced.\n%s. For a second layer, give -o another file", advice)
}

// fileBeginsWith reads only a regular file.
func fileBeginsWith(path string, head []byte) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	start, err := io.ReadAll(io.NewSectionReader(file, 0, int64(len(head))))
	return err == nil && bytes.Equal(start, head)
}
