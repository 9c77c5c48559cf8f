package logincmd

import "testing"

func TestUnquotedProgram(t *testing.T) {
	t.Parallel()
	for _, path := range []string{`C:\go\bin\kmsd.exe`, `C:\PROGRA~1\kmsd-1.0\kmsd.exe`} {
		if got, err := unquotedProgram(path); got != path {
			t.Errorf("%s: got %s, %v", path, got, err)
		}
	}
	for _, special := range ` ü&^%!(),;=#'` {
		path := `C:\a` + string(special) + `b\kmsd.exe`
		if got, err := unquotedProgram(path); err == nil {
			t.Errorf("%s: got %s", path, got)
		}
	}
}
