package shamir

// Forge changes a share's value and corrects its checksum.
func Forge(text string) string {
	s, err := parseShare(text)
	if err != nil {
		panic(err)
	}
	s.value()[0] ^= 1
	return s.text()
}

// Reparse parses an entered share and returns its canonical text.
func Reparse(text string) (string, error) {
	s, err := parseShare(text)
	if err != nil {
		return "", err
	}
	return s.text(), nil
}

// ForgeRecoveryShare changes one byte of a recovery share's value or of its sealed identity, and
// corrects its checksum.
func ForgeRecoveryShare(text string, value bool) string {
	found, _ := recoveryFormat.Find(text)
	data := found[0].Secret
	if value {
		data[valueOffset] ^= 1
	} else {
		data[len(data)-1] ^= 1
	}
	one := &share{number: int(data[valueOffset-1]), value: func() []byte { return data[valueOffset:headOffset] }}
	return encodeRecoveryShare(one, data[headOffset:])
}
