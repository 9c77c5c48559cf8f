package envelope

import "io"

// The sizes around which the tests look for mistakes.
const (
	FrameLength    = frameLength
	MaxFrameLength = maxFrameLength
)

// NewEncrypterWithHeader writes headers that NewEncrypter would not.
var NewEncrypterWithHeader = newEncrypter

// ReadHighestFrame reads a frame of one byte with the highest sequence number.
func ReadHighestFrame(src io.Reader) error {
	source := plaintextSource{src: src, frameLength: 1, sequence: finalMarker - 1}
	_, err := source.next(make([]byte, 1))
	return err
}
